// Package removal deletes a gallery or a definition with everything in it.
package removal

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
)

// Plan lists what a deletion removes. Run deletes no version and no definition that was created after the plan.
type Plan struct {
	Gallery     string       `json:"gallery"`
	Image       string       `json:"image,omitempty"` // empty if the gallery itself is deleted
	Definitions []Definition `json:"definitions"`

	softDelete bool
}

// Definition is an image or application with its versions.
type Definition struct {
	Name        string              `json:"name"`
	Versions    []v1.Version        `json:"versions"`
	SoftDeleted []v1.DeletedVersion `json:"softDeletedVersions"`
	Hosts       *v1.Holders         `json:"hosts,omitempty"` // nil if no host holds a version, or they were not counted

	hostsErr error
}

// Name returns GALLERY or GALLERY/IMAGE.
func (p Plan) Name() string {
	if p.Image == "" {
		return p.Gallery
	}
	return p.Gallery + "/" + p.Image
}

// Count returns the numbers of live and of soft-deleted versions.
func (p Plan) Count() (live, softDeleted int) {
	for _, d := range p.Definitions {
		live = live + len(d.Versions)
		softDeleted = softDeleted + len(d.SoftDeleted)
	}
	return live, softDeleted
}

// Empty reports whether the deletion needs no recursion.
func (p Plan) Empty() bool {
	live, _ := p.Count()
	return live == 0 && (p.Image != "" || len(p.Definitions) == 0)
}

// Read plans the deletion of a definition, or of the gallery if image is empty.
func Read(ctx context.Context, cl *client.Client, galleryName, image string) (Plan, error) {
	p := Plan{Gallery: galleryName, Image: image, Definitions: []Definition{}}
	g, err := cl.Gallery(ctx, galleryName)
	if err != nil && (image == "" || !errors.Is(err, gallery.ErrForbidden)) { // a role may cover only the definition
		return p, err
	}
	p.softDelete = g.SoftDelete != nil && *g.SoftDelete

	definitions := []v1.Image{{Name: image}}
	if image == "" {
		images, imagesErr := cl.Images(ctx, galleryName)
		apps, appsErr := cl.Applications(ctx, galleryName)
		if err := errors.Join(imagesErr, appsErr); err != nil {
			return p, err
		}
		definitions = slices.Concat(images.Value, apps.Value)
	}

	for _, d := range definitions {
		versions, err := cl.Versions(ctx, galleryName, d.Name)
		if err != nil {
			return p, err
		}
		deleted, err := cl.DeletedVersions(ctx, galleryName, d.Name)
		if err != nil {
			return p, err
		}

		definition := Definition{Name: d.Name, Versions: versions.Value, SoftDeleted: deleted.Value}
		holders, err := cl.ImageHolders(ctx, galleryName, d.Name)
		definition.hostsErr = err
		if holders.Hosts > 0 {
			definition.Hosts = &holders
		}
		p.Definitions = append(p.Definitions, definition)
	}
	return p, nil
}

// Check refuses a plan that the cluster would stop halfway.
func (p Plan) Check(now time.Time) error {
	if live, softDeleted := p.Count(); p.softDelete && live+softDeleted > 0 {
		return &gallery.Error{
			Kind:     gallery.ErrInUse,
			Resource: p.Name(),
			Message: fmt.Sprintf(
				"soft delete protects %d of its versions; delete and purge them, or first run loggia gallery update %s --soft-delete=false",
				live+softDeleted, p.Gallery),
		}
	}
	for _, d := range p.Definitions {
		for _, v := range d.Versions {
			if v.BlockDeletionBeforeEOL && v.EndOfLife != nil && now.Before(*v.EndOfLife) {
				return &gallery.Error{
					Kind:     gallery.ErrNotAllowed,
					Resource: p.Gallery + "/" + d.Name + "/" + v.Name,
					Message: fmt.Sprintf(
						"it cannot be deleted before its end of life on %s, so nothing was deleted",
						v.EndOfLife.UTC().Format(time.RFC3339)),
				}
			}
		}
	}
	return nil
}

// Run deletes the versions, then the definitions, then the gallery. After a failure, it can be planned and run again.
func (p Plan) Run(ctx context.Context, cl *client.Client) error {
	// The cluster checks the caller's right, the locks at all levels and community sharing before it looks for children.
	// So this attempt finds those obstacles while nothing is lost.
	if err := p.DeleteEmpty(ctx, cl); !errors.Is(err, gallery.ErrInUse) || p.Empty() {
		return err
	}
	deleted, err := p.deleteContents(ctx, cl)
	if err == nil {
		err = p.DeleteEmpty(ctx, cl)
	}
	if total, _ := p.Count(); err != nil && deleted > 0 {
		err = fmt.Errorf("%w; %d of %d versions were deleted, and the same command deletes the rest", err, deleted, total)
	}
	return err
}

// Deletions lists the requests of Run in their order, for a dry run. A channel is among them if it has a version or a
// rollout, since it is then in the way.
func (p Plan) Deletions(ctx context.Context, cl *client.Client) (all []client.Deletion, _ error) {
	for _, d := range p.Definitions {
		channels, err := cl.Channels(ctx, p.Gallery, d.Name)
		if err != nil {
			return nil, err
		}
		for _, c := range channels.Value {
			inUse := func(r v1.ChannelRegion) bool { return r.Version != "" || r.Pending != "" }
			if c.Rollout != nil || slices.ContainsFunc(c.Regions, inUse) {
				all = append(all, client.Deletion{Gallery: p.Gallery, Image: d.Name, Channel: c.Name})
			}
		}
		for _, v := range d.Versions {
			all = append(all, client.Deletion{Gallery: p.Gallery, Image: d.Name, Version: v.Name})
		}
		if p.Image == "" {
			all = append(all, client.Deletion{Gallery: p.Gallery, Image: d.Name})
		}
	}
	return append(all, client.Deletion{Gallery: p.Gallery, Image: p.Image}), nil
}

// DeleteEmpty deletes only the gallery or definition itself.
func (p Plan) DeleteEmpty(ctx context.Context, cl *client.Client) error {
	if p.Image == "" {
		return cl.DeleteGallery(ctx, p.Gallery, client.Precondition{})
	}
	return cl.DeleteImage(ctx, p.Gallery, p.Image, client.Precondition{})
}

// deleteContents ignores resources that retention or another user has already deleted.
func (p Plan) deleteContents(ctx context.Context, cl *client.Client) (deleted int, _ error) {
	for _, d := range p.Definitions {
		for _, v := range d.Versions {
			if err := ignoreNotFound(deleteVersion(ctx, cl, p.Gallery, d.Name, v.Name)); err != nil {
				return deleted, err
			}
			deleted++
		}
		if p.Image == "" {
			if err := ignoreNotFound(cl.DeleteImage(ctx, p.Gallery, d.Name, client.Precondition{})); err != nil {
				return deleted, err
			}
		}
	}
	return deleted, nil
}

// deleteVersion deletes the image's channels only when one is in the way, which proves the right to delete the version.
func deleteVersion(ctx context.Context, cl *client.Client, g, image, version string) error {
	err := cl.DeleteVersion(ctx, g, image, version, client.Precondition{})
	if !errors.Is(err, gallery.ErrInUse) {
		return err
	}
	channels, err := cl.Channels(ctx, g, image)
	if err != nil {
		return err
	}
	for _, channel := range channels.Value {
		if err := ignoreNotFound(cl.DeleteChannel(ctx, g, image, channel.Name, client.Precondition{})); err != nil {
			return err
		}
	}
	return cl.DeleteVersion(ctx, g, image, version, client.Precondition{})
}

func ignoreNotFound(err error) error {
	if errors.Is(err, gallery.ErrNotFound) {
		return nil
	}
	return err
}

// HolderWarnings says how many hosts hold a version or an image. It returns nothing if none does.
func HolderWarnings(name string, h *v1.Holders) []v1.Warning {
	if h == nil || h.Hosts == 0 {
		return nil
	}
	subject := fmt.Sprintf("%d hosts hold", h.Hosts)
	if h.Hosts == 1 {
		subject = "1 host holds"
	}
	return []v1.Warning{{Message: fmt.Sprintf("%s %s (current on %d, offline: %d)", subject, name, h.Current, h.Offline)}}
}

// UnknownImpact warns that a request about a deletion has failed, because silence would mean that nothing is affected.
// A deletion does not need the right to read, so that error gives no warning.
func UnknownImpact(question string, err error) []v1.Warning {
	if ignoreNotFound(err) == nil || errors.Is(err, gallery.ErrForbidden) {
		return nil
	}
	if errors.Is(err, gallery.ErrInvalid) { // the deletion itself reports a bad name
		return nil
	}
	return []v1.Warning{{Message: fmt.Sprintf("cannot tell %s: %v", question, err)}}
}

// Warnings says how many hosts hold each image.
func (p Plan) Warnings() (warnings []v1.Warning) {
	for _, d := range p.Definitions {
		warnings = append(warnings, HolderWarnings(p.Gallery+"/"+d.Name, d.Hosts)...)
		warnings = append(warnings, UnknownImpact("whether hosts hold "+p.Gallery+"/"+d.Name, d.hostsErr)...)
	}
	return warnings
}
