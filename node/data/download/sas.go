package download

import (
	"context"
	"time"

	"loggia/api/chunks"
	"loggia/api/fileserver"
	"loggia/api/sas"
	"loggia/diskformat"
	"loggia/fsm/state"
	"loggia/gallery"
)

// SASDisks resolves SAS URLs to the disks of snapshots.
type SASDisks struct {
	Files *Files
	Now   func() time.Time
	// Allowed checks an action of the caller at a scope.
	Allowed func(ctx context.Context, action, scope, named string) error
}

var _ sas.Disks = SASDisks{}

// Resolve implements sas.Disks. The snapshot must still grant the access, so that a URL can be revoked.
func (l SASDisks) Resolve(ctx context.Context, ref gallery.SnapshotRef, access gallery.AccessID, raw bool) (fileserver.Source, error) {
	r := l.Files.reader
	if _, err := r.o.Settle(ctx); err != nil {
		return fileserver.Source{}, err
	}
	v := r.o.State()
	s := v.Snapshot(ref)
	if s == nil || s.Disk == "" || v.Disk(s.Disk) == nil || !s.Granted(access, l.Now()) {
		return fileserver.Source{}, errNotGranted()
	}
	if err := l.Authorize(ctx, s); err != nil {
		return fileserver.Source{}, err
	}
	if err := state.CheckDownloads(v); err != nil {
		return fileserver.Source{}, err
	}
	if err := v.ExportWithheld(s); err != nil {
		return fileserver.Source{}, err
	}
	local, err := r.readable(ctx, v.Disk(s.Disk), chunks.Hints{})
	if gallery.KindOf(err) == gallery.ErrNotFound {
		err = &gallery.Error{Kind: gallery.ErrUnavailable, Op: "open SAS URL", Resource: string(s.Ref.Name),
			Message: "this region has no replica; use region " + string(s.Location)}
	}
	if err != nil {
		return fileserver.Source{}, err
	}
	format := diskformat.OutputVHD
	if raw {
		format = diskformat.OutputRaw
	}
	return fileserver.Source{Type: ref.Kind.Type(), ID: ref.Scope(), Tenant: s.Tenant,
		Check: func() error { return l.checkRevoked(s, access) },
		Open: func(ctx context.Context) (fileserver.File, error) {
			f, err := l.Files.open(ctx, local, format, s.Created)
			f.Name, f.Modified = string(s.Ref.Name)+"."+string(format), s.Created
			f.ReadFrames = nil // Azure's clients rely on Content-Length
			return f, err
		}}, nil
}
