package rescue

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/node/data/catalog"
)

// members has the later values of some members of a catalog entry. The value of a cleared member is nil.
type members map[string]json.RawMessage

// decode sets those members in an empty entry.
func (m members) decode(entry any) error {
	text, err := json.Marshal(m)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, entry)
}

// changed returns a pointer to value if the member with this name has changed, and otherwise nil.
func changed[T any](m members, name string, value T) *T {
	if _, listed := m[name]; !listed {
		return nil
	}
	return &value
}

// changedList is like changed, but never points to nil, which a patch would take for an absent member.
func changedList[T any](m members, name string, list []T) *[]T {
	return changed(m, name, append([]T{}, list...))
}

func changedTags(m members, tags map[string]string) *map[string]string {
	if tags == nil {
		tags = map[string]string{}
	}
	return changed(m, "tags", tags)
}

// applicable reports whether the takeover may apply a setting.
func (t *Takeover) applicable(s v1.LaterSetting) bool {
	return s.Conflict == "" || t.Force && s.Forcible
}

// applySettings makes one patch of a resource, which fails if the resource has changed since the nodes compared it.
// Signatures follow, because they cover custom actions.
func (t *Takeover) applySettings(ctx context.Context, cl *client.Client, c v1.LaterChange) (err error) {
	m := members{}
	var signatures []v1.LaterSetting
	for _, s := range c.Settings {
		switch {
		case !t.applicable(s):
		case strings.HasPrefix(s.Name, catalog.SignatureSetting):
			signatures = append(signatures, s)
		default:
			m[s.Name] = s.Value
		}
	}

	w := settingsWriter{
		importer:  &importer{cl: cl, subscription: gallery.SubscriptionID(c.Subscription)},
		names:     strings.Split(c.Name, "/"),
		unchanged: client.Precondition{IfMatch: c.ETag},
	}
	switch len(w.names) {
	case 1:
		return w.writeGallery(ctx, m)
	case 2:
		return w.writeDefinition(ctx, m)
	}
	if len(m) > 0 {
		err = w.writeVersion(ctx, m)
	}
	// Additions come first, because a channel may require one of the signatures at all times.
	slices.SortStableFunc(signatures, func(a, b v1.LaterSetting) int { return cmp.Compare(len(b.Value), len(a.Value)) })
	for _, s := range signatures {
		err = cmp.Or(err, w.writeSignature(ctx, s))
	}
	return err
}

// settingsWriter changes one gallery, definition or version.
type settingsWriter struct {
	*importer
	names     []string // of the gallery, and of the definition and the version if it is one
	unchanged client.Precondition
}

func (w settingsWriter) writeGallery(ctx context.Context, m members) error {
	var e catalog.Gallery
	if err := m.decode(&e); err != nil {
		return err
	}
	_, err := w.cl.PatchGallery(ctx, w.names[0], galleryPatch(m, &e), w.unchanged)
	return err
}

func galleryPatch(m members, e *catalog.Gallery) v1.GalleryPatch {
	return v1.GalleryPatch{
		Tags:           changedTags(m, e.Tags),
		Description:    changed(m, "description", e.Description),
		MaxStale:       changed(m, "maxStaleSeconds", e.MaxStale),
		SoftDelete:     changed(m, "softDeleteDays", e.SoftDeleteDays > 0),
		SoftDeleteDays: optional(e.SoftDeleteDays),
	}
}

func (w settingsWriter) writeDefinition(ctx context.Context, m members) error {
	var e catalog.Definition
	stored, err := w.cl.Image(ctx, w.names[0], w.names[1])
	if err := cmp.Or(err, m.decode(&e)); err != nil {
		return err
	}
	patch := definitionPatch(m, &e, stored)
	if e.DefaultEncryptionSet != "" {
		*patch.DefaultEncryptionSet, err = w.findSet(ctx, e.DefaultEncryptionSet)
	}
	if errors.Is(err, gallery.ErrNotAllowed) {
		return fmt.Errorf("it needs exactly one encryption set named %q; create it, or use loggia image update", e.DefaultEncryptionSet)
	}
	if err == nil {
		_, err = w.cl.PatchImage(ctx, w.names[0], w.names[1], patch, w.unchanged)
	}
	if actions := changedList(m, "customActions", e.Actions); err == nil && actions != nil {
		err = w.patch(ctx, stored.ID, customActions{*actions})
	}
	return err
}

// definitionPatch leaves out the custom actions, and has the name of the default encryption set in place of its id.
func definitionPatch(m members, e *catalog.Definition, stored v1.Image) v1.ImagePatch {
	patch := v1.ImagePatch{
		Tags:                 changedTags(m, e.Tags),
		Description:          changed(m, "description", e.Description),
		EndOfLife:            changed(m, "endOfLifeDate", e.EndOfLife),
		Features:             changedList(m, "features", apiImage(e).Features),
		AllowUpdateImage:     changed(m, "allowUpdateImage", e.AllowUpdate),
		DisallowedDiskTypes:  changedList(m, "disallowedDiskTypes", e.DisallowedDiskTypes),
		EULA:                 changed(m, "eula", e.EULA),
		PrivacyStatementURI:  changed(m, "privacyStatementUri", e.PrivacyURI),
		ReleaseNoteURI:       changed(m, "releaseNoteUri", e.ReleaseNoteURI),
		DefaultEncryptionSet: changed(m, "defaultEncryptionSet", e.DefaultEncryptionSet),
		RequireEncryption:    changed(m, "requireEncryption", e.RequireEncryption),
	}
	cpus := changed(m, "recommendedVCPUs", v1.Bounds(e.VCPUs))
	memory := changed(m, "recommendedMemory", v1.Bounds(e.Memory))
	if cpus != nil || memory != nil {
		old := cmp.Or(stored.Recommended, &v1.Recommended{})
		patch.Recommended = &v1.Recommended{VCPUs: *cmp.Or(cpus, &old.VCPUs), Memory: *cmp.Or(memory, &old.Memory)}
	}
	return patch
}

func (w settingsWriter) writeVersion(ctx context.Context, m members) error {
	var e catalog.Version
	if err := m.decode(&e); err != nil {
		return err
	}
	patch := versionPatch(m, &e)
	if patch.ExcludeFromLatest != nil && patch.TargetRegions == nil { // the patch would clear the flags of the regions
		have, err := w.cl.CurrentVersion(ctx, w.names[0], w.names[1], w.names[2])
		if err != nil {
			return err
		}
		patch.TargetRegions = &have.TargetRegions
	}
	stored, err := w.cl.PatchVersion(ctx, w.names[0], w.names[1], w.names[2], patch, w.unchanged)
	if actions := changedList(m, "customActions", e.Actions); err == nil && actions != nil {
		err = w.patch(ctx, stored.ID, map[string]customActions{"publishingProfile": {*actions}})
	}
	return err
}

// versionPatch leaves out the custom actions. It may remove regions, because the cluster keeps the data of a removed
// replica until it has read a remaining one back.
func versionPatch(m members, e *catalog.Version) v1.VersionPatch {
	var targets []v1.TargetRegion
	for _, r := range e.Regions {
		targets = append(targets, v1.TargetRegion{Name: string(r.Name), ExcludeFromLatest: r.ExcludeFromLatest})
	}
	return v1.VersionPatch{
		Tags:                   changedTags(m, e.Tags),
		TargetRegions:          changedList(m, "regions", targets),
		AllowRemoval:           len(targets) > 0,
		ExcludeFromLatest:      changed(m, "excludeFromLatest", e.ExcludeFromLatest),
		EndOfLife:              changed(m, "endOfLifeDate", e.EndOfLife),
		BlockDeletionBeforeEOL: changed(m, "blockDeletionBeforeEndOfLife", e.BlockDeletion),
	}
}

func (w settingsWriter) writeSignature(ctx context.Context, s v1.LaterSetting) error {
	if s.Value == nil {
		return w.cl.DeleteSignature(ctx, w.names[0], w.names[1], w.names[2], strings.TrimPrefix(s.Name, catalog.SignatureSetting))
	}
	var e catalog.Signature
	if err := json.Unmarshal(s.Value, &e); err != nil {
		return err
	}
	_, err := w.cl.AddSignature(ctx, w.names[0], w.names[1], w.names[2], v1.Signature{SignedAs: e.SignedAs, Bundle: e.Bundle})
	return err
}
