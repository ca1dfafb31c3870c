package machine

import (
	"time"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

// firstMirrorRetry doubles with each failure, up to the mirror's interval.
const firstMirrorRetry = 30 * time.Second

func mirrorPut(e *entry, c *command.MirrorPut) (*gallery.Mirror, error) {
	row, name := c.Mirror, c.Mirror.Image.String()
	image := e.Image(row.Image)
	if image == nil {
		return nil, notFound(definition(row.Image), row.Image)
	}
	if e.Region(row.Location) == nil {
		return nil, invalid(name, "location", "no region %q in this cluster", row.Location)
	}
	row.Image, row.CreatedBy, row.Status = image.Ref, e.Principal, gallery.MirrorStatus{}
	if old := e.Mirror(row.Image); old != nil {
		row.Status = old.Status
	} else if len(e.Mirrors(row.Image.Subscription)) >= gallery.MaxMirrors {
		return nil, fail(gallery.ErrQuota, name, "a subscription can have at most %d mirrors; delete one first", gallery.MaxMirrors)
	}
	return e.requestMirrorCheck(row), nil
}

func mirrorSync(e *entry, c *command.MirrorSync) (*gallery.Mirror, error) {
	row := e.Mirror(c.Image)
	if row == nil {
		return nil, notFound("mirror", c.Image)
	}
	return e.requestMirrorCheck(*row), nil
}

func (e *entry) requestMirrorCheck(row gallery.Mirror) *gallery.Mirror {
	row.Status.Due, row.Status.Requested = e.Now(), true
	return e.putMirror(row)
}

func (e *entry) putMirror(row gallery.Mirror) *gallery.Mirror {
	row.ETag = e.Index()
	state.Put(e.Tx, &row)
	return &row
}

func mirrorDelete(e *entry, c *command.MirrorDelete) (*none, error) {
	if e.Mirror(c.Image) == nil {
		return nil, notFound("mirror", c.Image)
	}
	e.dropMirror(c.Image)
	return nil, nil
}

func (e *entry) dropMirror(ref gallery.ImageRef) {
	if row := e.Mirror(ref); row != nil {
		state.Delete(e.Tx, row)
	}
}

func mirrorReport(e *entry, c *command.MirrorReport) (*none, error) {
	old := e.Mirror(c.Image)
	if old == nil || old.ETag != c.ETag || old.Status.Pending != nil && c.Error == "" {
		return nil, fail(gallery.ErrPrecondition, c.Image.String(), "the mirror has changed")
	}
	row, s := *old, &old.Status
	if s.Pending == nil {
		row.Status.Checked, row.Status.Due, row.Status.Requested = e.Now(), e.Now().Add(row.Interval), false
	}
	switch {
	case c.Error != "":
		e.failMirror(row, c.Error)
		if s.Pending != nil && s.Pending.Started {
			// The version has no disks and nobody asked for it, so locks and soft delete do not apply.
			e.removeVersion(e.Version(gallery.VersionRef{ImageRef: row.Image, Version: s.Pending.Version}), false)
		}
		return nil, nil
	case s.Last != nil && s.Last.Checksum == c.Checksum:
		row.Status.Failures, row.Status.Error = 0, ""
	default:
		row.Status.Pending = &gallery.MirrorImport{ID: c.Import, Version: e.datedVersion(old), Checksum: c.Checksum}
	}
	e.putMirror(row)
	return nil, nil
}

func (e *entry) failMirror(row gallery.Mirror, reason string) {
	s := &row.Status
	if !s.Requested {
		s.Due = e.Now().Add(min(firstMirrorRetry<<min(s.Failures, 20), row.Interval))
	}
	s.Pending, s.Failures, s.Error = nil, s.Failures+1, reason
	e.putMirror(row)
}

// datedVersion returns the first free YYYYMMDD.0.N that is higher than the mirror's last version.
func (e *entry) datedVersion(m *gallery.Mirror) gallery.Version {
	year, month, day := e.Now().UTC().Date()
	ref := gallery.VersionRef{ImageRef: m.Image, Version: gallery.Version{Major: uint32(year*10000 + int(month)*100 + day)}}
	if last := m.Status.Last; last != nil && last.Version.Compare(ref.Version) >= 0 {
		ref.Version = last.Version
		ref.Version.Patch++
	}
	for e.VersionByNumber(ref) != nil || e.DeletedVersion(ref) != nil {
		ref.Version.Patch++
	}
	return ref.Version
}

// trackMirror keeps a mirror in step with the version that it imports, in the same entry. That is why no file is
// imported twice, whatever fails in between. row is the version's new state, or nil if it is being removed.
func (e *entry) trackMirror(ref gallery.VersionRef, row *gallery.ImageVersion) {
	old := e.Mirror(ref.ImageRef)
	if old == nil || old.Status.Pending == nil || old.Status.Pending.Version != ref.Version {
		return
	}
	mirror, pending := *old, *old.Status.Pending
	switch s := &mirror.Status; {
	case !pending.Started:
		if row != nil && len(row.Imports) > 0 && row.Imports[0].ID == pending.ID {
			pending.Started, s.Pending = true, &pending
			e.putMirror(mirror)
		}
	case row == nil:
		e.failMirror(mirror, "version "+ref.Version.String()+" was deleted during its import")
	case len(row.Imports) == 0:
		s.Last, s.Pending, s.Failures, s.Error = &pending, nil, 0, ""
		e.putMirror(mirror)
	}
}
