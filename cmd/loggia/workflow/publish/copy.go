package publish

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"

	"loggia/api/client"
	"loggia/api/resource"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/remedy"
)

// copyAPIVersion is an ARM api-version that accepts shared and community versions as sources.
const copyAPIVersion = "2024-03-03"

// MigratedFromTag names the Azure version that a migration has copied. A further copy does not inherit it, because the next
// migration would take that copy for its own.
const MigratedFromTag = "loggia-migrated-from"

// copyInterval is how often a repeated copy checks whether the first one has ended.
const copyInterval = 500 * time.Millisecond

// Copy creates a version with the disks, the tags and the end of life of source. The request's tags are added. It can be
// repeated as Publish can. A missing definition is created with the settings of like, the source's definition. If like is
// empty, because the caller may not read it, the definition must exist.
func (p Publisher) Copy(ctx context.Context, r Request, source v1.Version, like v1.Image) (_ Result, err error) {
	if err := checkCopySource(source); err != nil {
		return Result{}, err
	}
	if like.OSType == "" {
		if like, err = p.Client.Image(ctx, r.Version.Gallery, r.Version.Image); err != nil {
			return Result{}, err
		}
	}
	r.Definition = v1.Image{
		OSType:           like.OSType,
		OSState:          like.OSState,
		HyperVGeneration: like.HyperVGeneration,
		Architecture:     like.Architecture,
		Features:         featuresOf(like, path.Base(source.ID)),
	}
	return p.ensure(ctx, r, fromVersion{p, r, source})
}

func checkCopySource(source v1.Version) error {
	refuse := func(kind gallery.Kind, message string) error {
		return &gallery.Error{Kind: kind, Op: "copy", Resource: nameOf(source), Message: message}
	}
	switch {
	case source.Revocation != nil:
		return refuse(gallery.ErrRevoked, "the source was revoked: "+source.Revocation.Reason)
	case len(source.Imports) > 0:
		return refuse(gallery.ErrConflict, "the source lacks disks: its import is still running or has failed")
	}
	return nil
}

// fromVersion is the origin of a copy.
type fromVersion struct {
	Publisher
	request Request
	source  v1.Version
}

func (o fromVersion) repeat(ctx context.Context, pl plan) (Result, error) {
	have, err := o.awaitCopy(ctx, *pl.existing)
	if err != nil {
		return Result{}, err
	}
	if len(have.Imports) > 0 {
		return Result{}, unfinishedImport(have)
	}
	want := o.request.Version
	want.Disks = o.source.Disks
	if err := checkRepeats(have, want); err != nil {
		return Result{}, err
	}
	if err := o.checkTarget(have, pl.image); err != nil {
		return Result{}, err
	}
	pl.existing = &have
	return o.cureRepeated(ctx, pl, o.request)
}

// checkTarget refuses a version v of image that cannot be a copy of the source. The cluster checks this only when it
// creates a version.
func (o fromVersion) checkTarget(v v1.Version, image v1.Image) error {
	if o.source.Encrypted && v.EncryptionSet == "" {
		return conflict(v, "is not encrypted, but the source is; a copy needs %s, and a number that has no disks yet",
			remedy.EncryptionSet)
	}
	traits := func(d v1.Image) resource.Traits {
		return resource.Traits{OSType: d.OSType, OSState: d.OSState, Generation: d.HyperVGeneration, Architecture: d.Architecture}
	}
	if name, has, needs := traits(o.request.Definition).Contradiction(traits(image)); name != "" {
		return conflict(v, "the source has the %s %s, but this definition has %s; use another definition", name, has, needs)
	}
	return nil
}

// awaitCopy waits while an earlier copy may still be importing v, because the content is unknown until then. A copy
// imports its disks only if it encrypts them, or takes them from another tenant.
func (o fromVersion) awaitCopy(ctx context.Context, v v1.Version) (_ v1.Version, err error) {
	running := func() bool { return len(v.Imports) > 0 && !hasFailedImport(v) }
	subscription, _, _ := strings.Cut(v.ID, "/resourceGroups/")
	if !running() || !v.Encrypted && strings.HasPrefix(o.source.ID, subscription) {
		return v, nil
	}
	if o.Waiting != nil {
		defer o.Waiting("waiting for the running import of " + nameOf(v) + ", to compare it with the source")()
	}
	for err == nil && running() {
		if err = backoff.Sleep(ctx, copyInterval); err == nil {
			v, err = o.Client.Version(ctx, v.Gallery, v.Image, v.Name, "")
		}
	}
	if err != nil {
		return v, err
	}
	return v, checkNotRevoked(v)
}

func (o fromVersion) create(ctx context.Context, pl plan) (v1.Version, error) {
	cl, v := o.Client, pl.version
	if pl.existing != nil {
		if err := o.checkTarget(v, pl.image); err != nil {
			return v, err
		}
	}

	query := url.Values{}
	if v.ReplacesImport != "" {
		query.Set("replacesImport", v.ReplacesImport)
		if v.EncryptionSet == pl.existing.EncryptionSet { // the cluster keeps it, and naming it needs a right
			v.EncryptionSet = ""
		}
	}

	type object = map[string]any
	type target struct {
		v1.TargetRegion
		Encryption object `json:"encryption,omitempty"`
	}
	regions := make([]target, len(v.TargetRegions))
	for i, t := range v.TargetRegions {
		regions[i].TargetRegion = t
		if v.EncryptionSet != "" { // data disks use the set of the OS disk
			regions[i].Encryption = object{"osDiskImage": object{"diskEncryptionSetId": v.EncryptionSet}}
		}
	}

	publishing := object{"targetRegions": regions, "excludeFromLatest": v.ExcludeFromLatest}
	if v.ReplicaCount > 0 {
		publishing["replicaCount"] = v.ReplicaCount
	}
	if v.StorageClass != "" {
		publishing["storageAccountType"] = v.StorageClass
	}
	if end := cmp.Or(v.EndOfLife, o.source.EndOfLife); end != nil {
		publishing["endOfLifeDate"] = end
	}
	if pl.existing != nil && len(v.Tags) == 0 { // a failed import keeps the settings that its replacement does not name
		v.Tags = pl.existing.Tags
	}
	inherited := maps.Clone(o.source.Tags)
	delete(inherited, MigratedFromTag)
	body := object{"location": v.Location, "tags": MergeTags(inherited, v.Tags), "properties": object{
		"publishingProfile": publishing,
		"storageProfile":    object{"source": object{"id": o.source.ID}},
	}}

	if _, err := cl.ARM(ctx, client.ARMRequest{
		Method:     http.MethodPut,
		Path:       pl.upload.Target,
		APIVersion: copyAPIVersion,
		Query:      query,
		Body:       body,
		If:         client.Precondition{OnlyNew: true},
	}, nil); err != nil {
		return v, err
	}
	return cl.Version(ctx, v.Gallery, v.Image, v.Name, "")
}

// MergeTags returns the inherited tags together with the named ones, which replace those with the same key in any case.
func MergeTags(inherited, named map[string]string) map[string]string {
	tags := map[string]string{}
	maps.Copy(tags, inherited)
	for key := range named {
		maps.DeleteFunc(tags, func(other, _ string) bool { return strings.EqualFold(key, other) })
	}
	maps.Copy(tags, named)
	return tags
}

// featuresOf returns the features of an image that apply to one of its versions. Hosts need them to boot a copy of that
// version, whatever number the copy gets.
func featuresOf(image v1.Image, version string) (features []v1.Feature) {
	number, notNumber := gallery.ParseVersion(version) // it may be latest
	for _, f := range image.Features {
		first, always := gallery.ParseVersion(f.StartsAtVersion)
		if always != nil || notNumber != nil || number.Compare(first) >= 0 {
			features = append(features, v1.Feature{Name: f.Name, Value: f.Value})
		}
	}
	return features
}
