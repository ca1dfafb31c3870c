package service

import (
	"cmp"
	"context"

	"loggia/api/audit"
	"loggia/api/authn"
	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/gallery/rbac"
)

// Mirrors manages mirrors and adds their versions.
type Mirrors struct {
	*core
	galleries *Galleries
}

// Mirrors lists the mirrors of the request's subscription whose images the caller may read.
func (s *Mirrors) Mirrors(ctx context.Context) (out []resource.Mirror, _ error) {
	const action = "Microsoft.Compute/galleries/images/read"
	v := s.o.State()
	sub, err := s.currentSubscription(ctx, v)
	if err != nil {
		return nil, err
	}
	subscription := v.Subscription(sub)
	if subscription == nil {
		return nil, notFound("list mirrors", string(sub))
	}
	reach := s.o.Reach(ctx, subscription.Tenant, action)
	if len(reach) == 0 {
		return nil, s.o.Allowed(ctx, action, sub.Scope(), "mirrors")
	}
	for _, m := range v.Mirrors(sub) {
		if reach.Covers(v.Image(m.Image).Scope()) {
			out = append(out, s.withProblem(*m))
		}
	}
	return out, nil
}

// Mirror returns the mirror of an image.
func (s *Mirrors) Mirror(_ context.Context, ref gallery.ImageRef) (resource.Mirror, error) {
	row, err := found(s.o.State().Mirror(ref), "get mirror", ref.String())
	return s.withProblem(row), err
}

// PutMirror creates or replaces a mirror, which then uses the caller's rights.
func (s *Mirrors) PutMirror(ctx context.Context, m gallery.Mirror) (resource.Mirror, error) {
	v := s.o.State()
	image, err := found(v.Image(m.Image), "create mirror", m.Image.String())
	if err == nil {
		err = s.MayImport(ctx, m.Image)
	}
	if err != nil {
		return resource.Mirror{}, err
	}
	region := resource.CallerOf(ctx).Region
	version := gallery.ImageVersion{Location: m.Location}
	image.Defaults.Fill(&version, region)
	m.Location = cmp.Or(version.Location, region)
	if err := resource.CheckMirror(m); err != nil {
		return resource.Mirror{}, err
	}
	caller, _ := authn.From(ctx)
	m.Principal, m.Groups, m.Token = caller.ID, vouchedGroups(v, caller), caller.Token
	row, err := put[gallery.Mirror](ctx, s.core, &command.MirrorPut{Mirror: m})
	return s.withProblem(row), err
}

// SyncMirror makes a mirror's next check due now.
func (s *Mirrors) SyncMirror(ctx context.Context, ref gallery.ImageRef) (resource.Mirror, error) {
	row, err := put[gallery.Mirror](ctx, s.core, &command.MirrorSync{Image: ref})
	return s.withProblem(row), err
}

// DeleteMirror removes a mirror and keeps its versions.
func (s *Mirrors) DeleteMirror(ctx context.Context, ref gallery.ImageRef) error {
	_, err := s.propose(ctx, &command.MirrorDelete{Image: ref})
	return err
}

// MayImport fails if the caller may not add versions to an image.
func (s *Mirrors) MayImport(ctx context.Context, ref gallery.ImageRef) error {
	image, err := found(s.o.State().Image(ref), "import", ref.String())
	if err != nil || s.o.Allowed(ctx, rbac.ActionCreateVersion, image.Scope(), "") == nil {
		return err
	}
	return s.o.Allowed(ctx, versionType+"/write", image.Scope(), ref.String())
}

// Import creates a mirror's pending version. It runs on the leader, with the mirror's creator in ctx.
func (s *Mirrors) Import(ctx context.Context, m *gallery.Mirror) error {
	if err := s.MayImport(ctx, m.Image); err != nil {
		return err
	}
	pending := m.Status.Pending
	ctx = resource.WithCaller(audit.WithNote(ctx, "mirror"), resource.Caller{Principal: m.CreatedBy, Region: m.Location})
	_, err := s.galleries.UpdateVersion(ctx, gallery.VersionRef{ImageRef: m.Image, Version: pending.Version},
		resource.Write{If: resource.Condition{Absent: true}, UseDefaults: true}, func(row *gallery.ImageVersion) error {
			row.Location, row.Tags = m.Location, map[string]string{"mirror-checksum": pending.Checksum}
			row.Imports = []gallery.DiskImport{{LUN: gallery.LUNOS, Import: gallery.Import{ID: pending.ID, URI: m.URL,
				Options: gallery.ImportOptions{Checksum: pending.Checksum, Member: m.Member}}}}
			return nil
		})
	return err
}

func (s *Mirrors) withProblem(m gallery.Mirror) resource.Mirror {
	return resource.Mirror{Mirror: m, Problem: m.Problem(s.o.Now())}
}
