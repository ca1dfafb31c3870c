// Package retarget adds a region to many versions, or removes it from them. Each change is an ordinary update of one
// version, so roles, locks, quotas and the safeguards for removals apply.
package retarget

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
)

// Request selects versions, and says what happens to them. Without Newest and Released, it selects all.
type Request struct {
	Gallery string
	Image   string          // empty for all images and applications
	Target  v1.TargetRegion // with a canonical name; settings that it omits are kept
	Remove  bool

	Newest   int  // the highest versions of each definition, and for an addition the highest that can be latest
	Released bool // the versions that latest, channels, rollouts and pins need

	AllowRemoval bool
	SetDefault   bool // also change the default regions of the images
}

// The actions of a Change.
const (
	Add       = "add"
	Update    = "update" // it has the region with other settings
	Remove    = "remove"
	Unchanged = "unchanged"
	Skipped   = "skipped"
	Refused   = "refused"
)

// Change is what happens to a version, or to the default regions of an image.
type Change struct {
	Name   string `json:"name"`
	Action string `json:"action"`
	Note   string `json:"note,omitempty"`
	Bytes  int64  `json:"bytes,omitempty"` // to send, in a dry run

	Version  v1.Version `json:"-"`
	image    v1.Image
	released bool   // an alias names it, or is moving to it
	need     string // why the cluster needs it, such as for a rollback
	skip     string // why it does not get the region, although the request covers it
	err      error
}

func (c *Change) pending() bool { return c.Action == Add || c.Action == Update || c.Action == Remove }

func (c *Change) refuse(err error) {
	if c.need != "" && !c.released && c.Action != Remove {
		err = fmt.Errorf("%w; the region needs it (%s)", err, c.need)
	}
	c.Action = Refused
	c.Note = err.Error()
	c.err = err
}

// stage orders the releases before their fallbacks, and those before the other versions.
func (c *Change) stage() int {
	switch {
	case c.released:
		return 0
	case c.need != "":
		return 1
	}
	return 2
}

// Plan lists the changes in the order in which they are made.
type Plan struct {
	Region   string       `json:"region"`
	Versions []*Change    `json:"versions"`
	Defaults []*Change    `json:"defaults,omitempty"`
	Warnings []v1.Warning `json:"warnings,omitempty"`
	Total    *Total       `json:"estimate,omitempty"` // of a dry run

	request Request
	cl      *client.Client
}

// Read plans a request. It changes nothing.
func Read(ctx context.Context, cl *client.Client, r Request) (*Plan, error) {
	p := &Plan{Region: r.Target.Name, Versions: []*Change{}, request: r, cl: cl}
	region, err := cl.Region(ctx, p.Region)
	if err != nil && !errors.Is(err, gallery.ErrForbidden) { // the updates check the region as well
		return nil, err
	}
	if region.Witness && !r.Remove {
		return nil, &gallery.Error{
			Kind:     gallery.ErrInvalid,
			Resource: p.Region,
			Message:  "it has only a witness, which stores no images; name another region",
		}
	}
	definitions, err := p.definitions(ctx)
	if err != nil {
		return nil, err
	}
	for _, image := range definitions {
		if err := p.readDefinition(ctx, image); err != nil {
			return nil, err
		}
	}

	// Releases arrive first and leave last, so that the region's hosts never switch to an older version in between.
	slices.SortStableFunc(p.Versions, func(a, b *Change) int { return a.stage() - b.stage() })
	if r.Remove {
		slices.Reverse(p.Versions)
	}
	return p, nil
}

func (p *Plan) definitions(ctx context.Context) ([]v1.Image, error) {
	if p.request.Image != "" {
		image, err := p.cl.Image(ctx, p.request.Gallery, p.request.Image)
		return []v1.Image{image}, err
	}
	images, err := p.cl.Images(ctx, p.request.Gallery)
	if err != nil {
		return nil, err
	}
	apps, err := p.cl.Applications(ctx, p.request.Gallery)
	return append(images.Value, apps.Value...), err
}

func (p *Plan) readDefinition(ctx context.Context, image v1.Image) error {
	r := p.request
	list, err := p.cl.Versions(ctx, r.Gallery, image.Name)
	if err != nil {
		return err
	}
	versions := list.Value
	slices.Reverse(versions)
	selected, err := p.selectVersions(ctx, image, versions)
	if err != nil {
		return err
	}
	for _, c := range selected {
		r.classify(c)
	}
	p.Versions = append(p.Versions, selected...)

	if r.SetDefault && image.Name[0] != '@' {
		c := &Change{Name: image.Gallery + "/" + image.Name, Version: model(versions), image: image}
		r.classifyDefault(c)
		p.Defaults = append(p.Defaults, c)
	}
	return nil
}

// model returns the version whose regions an image's defaults start with: the highest release, or else the highest version.
func model(versions []v1.Version) v1.Version {
	usable := func(v v1.Version) bool { return unusable(v) == "" }
	release := func(v v1.Version) bool { return usable(v) && !v.ExcludedEverywhere() && !v.SkippedByLatest }
	for _, fits := range []func(v1.Version) bool{release, usable, func(v1.Version) bool { return true }} {
		if i := slices.IndexFunc(versions, fits); i >= 0 {
			return versions[i]
		}
	}
	return v1.Version{}
}

// unusable returns why nobody could read a version in a new region, or "".
func unusable(v v1.Version) string {
	switch {
	case v.Revocation != nil:
		return "it is revoked"
	case slices.ContainsFunc(v.Imports, func(i v1.Import) bool { return i.Reason != "" }):
		return "its import has failed"
	}
	return ""
}

func (r Request) isTarget(t v1.TargetRegion) bool { return t.Name == r.Target.Name }

// edit returns a list of regions with the request's change.
func (r Request) edit(targets []v1.TargetRegion) (_ []v1.TargetRegion, action string) {
	targets = slices.Clone(targets)
	i := slices.IndexFunc(targets, r.isTarget)
	switch {
	case r.Remove && i < 0:
		return targets, Unchanged
	case r.Remove:
		return slices.Delete(targets, i, i+1), Remove
	case i < 0:
		return append(targets, r.Target), Add
	}
	old := targets[i]
	targets[i].ReplicaCount = cmp.Or(r.Target.ReplicaCount, old.ReplicaCount)
	targets[i].StorageClass = cmp.Or(r.Target.StorageClass, old.StorageClass)
	targets[i].Priority = cmp.Or(r.Target.Priority, old.Priority)
	if targets[i] == old {
		return targets, Unchanged
	}
	return targets, Update
}

// classify sets the action of a version, and returns its patch.
func (r Request) classify(c *Change) v1.VersionPatch {
	v := c.Version
	included := func(t v1.TargetRegion) bool { return t.ExcludeFromLatest == nil || !*t.ExcludeFromLatest }
	if !slices.ContainsFunc(v.TargetRegions, included) { // every region excludes it from latest, so the new one does too
		r.Target.ExcludeFromLatest = new(true)
	}
	targets, action := r.edit(v.TargetRegions)
	c.Action = action
	switch {
	case !r.Remove && unusable(v) != "":
		c.Action, c.Note = Skipped, unusable(v)
	case c.skip != "":
		c.Action, c.Note = Skipped, c.skip
	case action == Remove && (v.Location == r.Target.Name || len(targets) == 0):
		c.refuse(&gallery.Error{
			Kind:    gallery.ErrNotAllowed,
			Message: r.Target.Name + " is its home or only region; delete the version, or use loggia region drain",
		})
	}
	return v1.VersionPatch{TargetRegions: &targets, AllowRemoval: r.AllowRemoval}
}

// classifyDefault sets the action of an image, and returns its patch. An image without default regions starts with those
// of its highest release, because new versions would otherwise go only to the added region.
func (r Request) classifyDefault(c *Change) v1.ImagePatch {
	r.Target.Priority = ""
	targets := c.image.DefaultRegions
	first := len(targets) == 0 && !r.Remove
	if first {
		v := c.Version
		for _, t := range v.TargetRegions {
			targets = append(targets, v1.TargetRegion{
				Name:         t.Name,
				ReplicaCount: cmp.Or(t.ReplicaCount, v.ReplicaCount),
				StorageClass: cmp.Or(t.StorageClass, v.StorageClass),
			})
		}
		if len(targets) == 0 {
			targets = []v1.TargetRegion{{Name: c.image.Location}}
		}
	}
	targets, c.Action = r.edit(targets)
	if first {
		c.Action = Add
	}
	names := ""
	for _, t := range targets {
		names += " " + t.Name
	}
	c.Note = "default regions:" + cmp.Or(names, " none")
	return v1.ImagePatch{DefaultRegions: &targets}
}
