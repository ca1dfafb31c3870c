package download

import (
	"context"

	"loggia/api/authn"
	"loggia/api/chunks"
	"loggia/api/fileserver"
	"loggia/api/sas"
	"loggia/diskformat"
	"loggia/gallery"
	"loggia/internal/steady"
	"loggia/node/raftclient"
)

// SASDisks resolves SAS URLs to the disks of snapshots.
type SASDisks struct {
	Files *Files
	Clock steady.Source
}

var _ sas.Disks = SASDisks{}

// Resolve implements sas.Disks. The snapshot must still grant the access, so that a URL can be revoked.
func (l SASDisks) Resolve(ctx context.Context, ref gallery.SnapshotRef, access gallery.AccessID, raw bool) (fileserver.Source, error) {
	r := l.Files.reader
	if _, _, err := r.o.Reads.Barrier(ctx, raftclient.Default); err != nil {
		return fileserver.Source{}, err
	}

	v := r.o.State.View()
	s := v.Snapshot(ref)
	if s == nil || s.Disk == "" || v.Disk(s.Disk) == nil || !s.Granted(access, l.Clock.Now()) {
		return fileserver.Source{}, errNotGranted()
	}
	if !r.SASCreatorAllowed(s, access) {
		return fileserver.Source{}, errNotGranted()
	}
	if err := r.AuthorizeSAS(ctx, s); err != nil {
		return fileserver.Source{}, err
	}
	if err := v.CheckDownloads(); err != nil {
		return fileserver.Source{}, err
	}
	if err := v.ExportWithheld(s); err != nil {
		return fileserver.Source{}, err
	}

	local, err := r.readable(ctx, v.Disk(s.Disk), chunks.Hints{})
	if gallery.KindOf(err) == gallery.ErrNotFound {
		err = &gallery.Error{
			Kind:     gallery.ErrUnavailable,
			Op:       "open SAS URL",
			Resource: string(s.Ref.Name),
			Message:  "this region has no replica; use region " + string(s.Location),
		}
	}
	if err != nil {
		return fileserver.Source{}, asOutage(err)
	}

	format := diskformat.OutputVHD
	if raw {
		format = diskformat.OutputRaw
	}
	return fileserver.Source{
		Type:   ref.Kind.Type(),
		ID:     ref.Scope(),
		Tenant: s.Tenant,
		Check:  func() error { return l.checkRevoked(s, access) },
		Open: func(ctx context.Context) (fileserver.File, error) {
			f, err := l.Files.open(ctx, local, format, s.Created)
			f.Name = string(s.Ref.Name) + "." + string(format)
			f.Modified = s.Created
			f.ReadFrames = nil // Azure's clients rely on Content-Length
			return f, err
		},
	}, nil
}

// AuthorizeSAS enforces a resource's export policy on each download or upload, so that a change also stops existing URLs.
func (r *Reader) AuthorizeSAS(ctx context.Context, s *gallery.Snapshot) error {
	policy := gallery.ExportPolicyOf(s.Wire)
	if err := policy.Check(); err != nil {
		return &gallery.Error{Kind: gallery.ErrForbidden, Message: err.Error()}
	}
	if !policy.NeedsToken() {
		return nil
	}
	if _, ok := authn.From(ctx); !ok {
		return &gallery.Error{Kind: gallery.ErrUnauthenticated,
			Message: "dataAccessAuthMode requires a valid access token in the Authorization header"}
	}
	action := "/download/action"
	if s.AwaitsUpload() {
		action = "/upload/action"
	}
	return r.o.Rights.Allowed(ctx, s.Ref.Kind.Type()+action, s.Scope(), "the SAS URL")
}

// SASCreatorAllowed reports whether the creator of a SAS URL could still grant it.
func (r *Reader) SASCreatorAllowed(s *gallery.Snapshot, access gallery.AccessID) bool {
	return r.o.Rights.SASCreatorAllowed(s, access)
}

func errNotGranted() error {
	return &gallery.Error{Kind: gallery.ErrNotFound, Op: "open SAS URL", Message: "the URL is invalid, expired or revoked"}
}

// checkRevoked fails once the access, its creator's or the exported version is revoked, or the snapshot is deleted. opened
// is the snapshot as it was when the download started. Expiry alone does not stop a download that has started.
func (l SASDisks) checkRevoked(opened *gallery.Snapshot, access gallery.AccessID) error {
	v := l.Files.reader.o.State.View()
	current := v.Snapshot(opened.Ref)
	now := l.Clock.Now()
	// A new grant also drops expired URLs from the list, but only a revocation leaves it empty.
	if current == nil || len(current.Access) == 0 || opened.Granted(access, now) && !current.Granted(access, now) {
		return errNotGranted()
	}
	if !l.Files.reader.SASCreatorAllowed(opened, access) {
		return errNotGranted()
	}
	return v.ExportWithheld(opened)
}
