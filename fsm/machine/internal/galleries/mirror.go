package galleries

import (
	"slices"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/admission"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/machine/internal/hosts"
	"loggia/fsm/machine/internal/replicas"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

const (
	// firstMirrorRetry doubles with each failure, up to the mirror's interval.
	firstMirrorRetry = 30 * time.Second
	// A rejected file that seems unchanged is downloaded again after this time and this many intervals, since the fault
	// may have been in the transfer or in one server of several.
	rejectionTime      = 24 * time.Hour
	rejectionIntervals = 4
	// maxDailyBuilds exceeds the number of builds that a mirror can import in a day. Higher patch numbers come from
	// users.
	maxDailyBuilds = 1_000_000
)

func mirrorPut(e *apply.Entry, c *command.MirrorPut) (*gallery.Mirror, error) {
	row, name := c.Mirror, c.Mirror.Image.String()
	image := e.Image(row.Image)
	if image == nil {
		return nil, apply.NotFound(apply.DefinitionNoun(row.Image), row.Image)
	}
	if e.Region(row.Location) == nil {
		return nil, apply.Invalid(name, "location", "no region %q in this cluster", row.Location)
	}
	row.Image = image.Ref
	row.CreatedBy = e.Principal
	row.Status = gallery.MirrorStatus{}
	if old := e.Mirror(row.Image); old != nil {
		if row.Keyring == "" && !c.RemoveKeyring { // no keyring is stored below cluster version 12
			row.Keyring = old.Keyring
		}
		row.InheritStatus(old)
	} else if len(e.Mirrors(row.Image.Subscription)) >= gallery.MaxMirrors {
		return nil, apply.Fail(gallery.ErrQuota, name, "a subscription can have at most %d mirrors; delete one first", gallery.MaxMirrors)
	} else if len(e.Versions(row.Image)) == 0 {
		forgetUnrevokedBuilds(e.Tx, row.Image) // otherwise the image would stay empty
	}
	return requestMirrorCheck(e.Tx, row), nil
}

func mirrorSync(e *apply.Entry, c *command.MirrorSync) (*gallery.Mirror, error) {
	row := e.Mirror(c.Image)
	if row == nil {
		return nil, apply.NotFound("mirror", c.Image)
	}
	if e.Knows(feature.MirrorRegions) && e.Region(row.Location) == nil { // its region was removed before cluster version 12
		moveMirror(e, row, "")
		row = e.Mirror(c.Image)
	}
	return requestMirrorCheck(e.Tx, *row), nil
}

func requestMirrorCheck(tx *state.Tx, row gallery.Mirror) *gallery.Mirror {
	row.Status.Due = tx.Now()
	row.Status.Requested = true
	return putMirror(tx, row)
}

func putMirror(tx *state.Tx, row gallery.Mirror) *gallery.Mirror {
	row.ETag = tx.Index()
	state.Put(tx, &row)
	return &row
}

func mirrorDelete(e *apply.Entry, c *command.MirrorDelete) (*apply.None, error) {
	row := e.Mirror(c.Image)
	if row == nil {
		return nil, apply.NotFound("mirror", c.Image)
	}
	state.Delete(e.Tx, row)
	return nil, nil
}

// dropMirror removes the mirror and the build history of an image that is being deleted.
func dropMirror(tx *state.Tx, ref gallery.ImageRef) {
	if history := tx.BuildHistory(ref); history != nil {
		hosts.KeepRevocations(tx, ref, history.Builds...) // of versions that were deleted before cluster version 13
		state.Delete(tx, history)
	}
	if row := tx.Mirror(ref); row != nil {
		state.Delete(tx, row)
	}
}

func mirrorReport(e *apply.Entry, c *command.MirrorReport) (*apply.None, error) {
	old := e.Mirror(c.Image)
	if old == nil || old.ETag != c.ETag || old.Status.Pending != nil && c.Error == "" {
		return nil, apply.Fail(gallery.ErrPrecondition, c.Image.String(), "the mirror has changed")
	}

	row := *old
	s := &old.Status
	if s.Pending == nil {
		row.Status.Checked = e.Now()
		row.Status.Due = e.Now().Add(row.Interval)
		row.Status.Requested = false
		row.Status.PassedOver = c.PassedOver
	}

	version, known := e.MirroredVersion(old, c.Checksum, c.File)
	switch rejected := s.Rejected; {
	case c.Error != "":
		failMirrorImport(e, row, c.Error)
		return nil, nil
	case known:
		verified := c.Signed.UTC()
		if c.File.Signature != "" {
			verified = time.Time{} // only an import verifies the signature of a file
		}
		markCurrent(e.View, &row.Status, version, verified, c.Modified.UTC())
	case rejected != nil && rejected.Checksum == c.Checksum && rejected.File == c.File &&
		!s.Requested && e.Now().Before(rejected.Until):
		failMirror(e.Tx, row, rejected.Error)
		return nil, nil
	default:
		pending := &gallery.MirrorImport{
			ID:       c.Import,
			Version:  datedVersion(e.Tx, old),
			Checksum: c.Checksum,
			File:     c.File,
			Signed:   c.Signed.UTC(),
			Modified: c.Modified.UTC(),
		}
		if e.Knows(feature.MirrorBuilds) {
			pending.Source = old.SourceKey(c.Checksum, c.File)
		}
		row.Status.Pending = pending
	}

	putMirror(e.Tx, row)
	return nil, nil
}

// markCurrent records that the source has the content of a version, and when it was signed and modified.
func markCurrent(view *state.View, s *gallery.MirrorStatus, version gallery.Version, signed, modified time.Time) {
	if modified.After(s.Modified) {
		s.Modified = modified
	}
	if signed.After(s.Signed) {
		s.Signed = signed
	}
	s.Pending = nil
	s.Failures = 0
	s.Error = ""
	s.Rejected = nil
	if apply.Knows(view, feature.MirrorBuilds) {
		s.Offered = &version
	}
}

// unfinishedVersion returns the version that a mirror is importing, or nil.
func unfinishedVersion(view *state.View, m *gallery.Mirror) *gallery.ImageVersion {
	if pending := m.Status.Pending; pending != nil && pending.Started {
		return view.Version(gallery.VersionRef{ImageRef: m.Image, Version: pending.Version})
	}
	return nil
}

// failMirrorImport records a failure and removes the version of an unfinished import.
func failMirrorImport(e *apply.Entry, row gallery.Mirror, reason string) {
	version := unfinishedVersion(e.View, &row)
	if version == nil {
		failMirror(e.Tx, row, reason)
		return
	}
	if pending := row.Status.Pending; e.Knows(feature.MirrorBuilds) && version.Imports[0].Reason == gallery.ReasonSourceInvalid {
		row.Status.Rejected = &gallery.MirrorRejection{
			Checksum: pending.Checksum,
			File:     pending.File,
			Error:    reason,
			Until:    e.Now().Add(max(rejectionTime, rejectionIntervals*row.Interval)),
		}
	}
	rememberRemoved(e.Tx, version) // must run before the mirror forgets the pending file
	failMirror(e.Tx, row, reason)
	// The version has no disks and no user created it, so locks and soft delete do not apply.
	removeVersion(e, version, false)
}

func failMirror(tx *state.Tx, row gallery.Mirror, reason string) {
	s := &row.Status
	if !s.Requested {
		s.Due = tx.Now().Add(min(firstMirrorRetry<<min(s.Failures, 20), row.Interval))
	}
	s.Pending = nil
	s.Failures = s.Failures + 1
	s.Error = reason
	putMirror(tx, row)
}

// datedVersion returns the first free YYYYMMDD.0.N that is higher than the mirror's last version.
func datedVersion(tx *state.Tx, m *gallery.Mirror) gallery.Version {
	year, month, day := tx.Now().UTC().Date()
	ref := gallery.VersionRef{ImageRef: m.Image, Version: gallery.Version{Major: uint32(year*10000 + int(month)*100 + day)}}
	if last := m.Status.Last; last != nil && last.Version.Compare(ref.Version) >= 0 {
		ref.Version = last.Version
		ref.Version.Patch++
	}
	if apply.Knows(tx.View, feature.MirrorBuilds) { // an earlier mirror of the image may have used higher numbers
		for _, used := range usedVersions(tx.View, m.Image) {
			if used.Major == ref.Version.Major && used.Minor == ref.Version.Minor && used.Patch >= ref.Version.Patch &&
				used.Patch < maxDailyBuilds {
				ref.Version.Patch = used.Patch + 1
			}
		}
	}
	for tx.VersionByNumber(ref) != nil || tx.DeletedVersion(ref) != nil {
		ref.Version.Patch++
	}
	return ref.Version
}

// trackMirror updates a mirror in the same entry as the version that it imports, so that no failure in between can
// import a file twice. row is the version's new state, or nil if it is being removed.
func trackMirror(tx *state.Tx, ref gallery.VersionRef, row *gallery.ImageVersion) {
	old := tx.Mirror(ref.ImageRef)
	if old == nil || old.Status.Pending == nil || old.Status.Pending.Version != ref.Version {
		return
	}
	mirror := *old
	pending := *old.Status.Pending
	switch s := &mirror.Status; {
	case !pending.Started:
		if row != nil && len(row.Imports) > 0 && row.Imports[0].ID == pending.ID {
			pending.Started, s.Pending = true, &pending
			putMirror(tx, mirror)
		}
	case row == nil:
		failMirror(tx, mirror, "version "+ref.Version.String()+" was deleted during its import")
	case len(row.Imports) == 0:
		pending.File = gallery.MirrorFile{URL: pending.File.URL}
		s.Last = &pending
		markCurrent(tx.View, s, pending.Version, pending.Signed, pending.Modified)
		build := gallery.Build{Version: ref.Version, Content: contentOf(tx.View, row)}
		rememberBuild(tx, ref.ImageRef, build, tx.VerifiedSource(pending))
		putMirror(tx, mirror)
	}
}

// MoveMirrors moves all mirrors out of a region that is drained or removed. If to is empty, regionForMirror chooses a
// region for each.
func MoveMirrors(e *apply.Entry, from, to gallery.RegionName) {
	if !e.Knows(feature.MirrorRegions) {
		return
	}
	for _, m := range e.Mirrors("") {
		if m.Location == from {
			moveMirror(e, m, to)
		}
	}
}

// moveMirror moves a mirror to another region. A running import is abandoned, and the new region repeats it.
func moveMirror(e *apply.Entry, old *gallery.Mirror, to gallery.RegionName) {
	if to == "" {
		to = regionForMirror(e.View, old)
		if to == "" {
			return
		}
	}
	row, version := *old, unfinishedVersion(e.View, old)
	if version != nil {
		rememberRemoved(e.Tx, version) // must run before the mirror forgets the pending file
	}
	row.Location = to
	row.Status.Pending = nil
	requestMirrorCheck(e.Tx, row)
	if version != nil {
		removeVersion(e, version, false)
	}
	event := e.NewEvent(&command.MirrorPut{Mirror: row})
	event.Origin = gallery.Origin{CallerName: event.CallerName,
		Note: "moved to region " + string(to) + ": an operator drained or removed region " + string(old.Location)}
	apply.AppendEvent(e.Tx, *event)
}

// regionForMirror chooses a mirror's next region, preferably one where its owner wants the image. It returns "" if
// the subscription can use no other region.
func regionForMirror(view *state.View, m *gallery.Mirror) gallery.RegionName {
	var candidates []gallery.RegionName
	image := view.Image(m.Image)
	for _, r := range image.Defaults.Regions {
		candidates = append(candidates, r.Region)
	}
	for _, v := range slices.Backward(view.Versions(m.Image)) {
		for _, t := range v.Publishing.TargetRegions {
			candidates = append(candidates, t.Region)
		}
	}
	candidates = append(candidates, image.Location)
	for _, r := range view.Regions() {
		candidates = append(candidates, r.Name)
	}
	for _, name := range candidates {
		if name != m.Location && view.Region(name) != nil && len(replicas.StoresOf(view, name)) > 0 &&
			admission.CheckRegionAccess(view, m.Image.Subscription, name) == nil {
			return name
		}
	}
	return ""
}
