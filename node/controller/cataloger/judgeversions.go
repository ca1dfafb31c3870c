package cataloger

import (
	"bytes"
	"slices"

	"loggia/api/resource"
	v1 "loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/printable"
	"loggia/node/data/catalog"
)

// judgeVersion compares a later entry with the version that has its name in the cluster.
func (j *judge) judgeVersion(rec record) {
	entry := rec.version
	ref, _ := gallery.ParseVersionRef(entry.Subscription, entry.Name) // checked by Decode
	row, deleted := storedVersion(j.view, ref)
	var disks []catalog.Disk
	if row != nil {
		disks = describeDisks(j.view, row)
	}

	_, described := j.want.entries[rec.key.Subject]
	switch {
	case hasContentOf(disks, entry):
		j.judgeKnownVersion(rec, row, deleted, disks)
	case j.current[rec.key.Subject] && !described: // this generation has known the version, and has deleted it
	case j.revokedAndDeleted(ref, rec):
	default:
		j.judgeUnknownVersion(rec, ref, row, deleted)
	}
}

// hasContentOf reports whether some disks have an entry's content, and are encrypted if that is.
func hasContentOf(disks []catalog.Disk, entry *catalog.Version) bool {
	return catalog.SameContent(disks, entry.Disks) && (domainOf(disks).Encrypted() || !entry.Encrypted())
}

// revokedAndDeleted reports whether the cluster has deleted a revoked version with an entry's name and content, after
// that entry was written. That happens while a store is offline, when another store has supplied the version.
func (j *judge) revokedAndDeleted(ref gallery.VersionRef, rec record) bool {
	return slices.ContainsFunc(j.view.RevokedContents(ref.Subscription), func(r *gallery.RevokedContent) bool {
		return r.Index > rec.key.Index && r.Root == rec.version.Disks[0].Root && nameKey(r.Version) == nameKey(ref)
	})
}

// versionFinding returns a finding that asks for the import of an entry's version.
func versionFinding(entry *catalog.Version, format string, args ...any) resource.Finding {
	f := finding(v1.LaterVersion, entry.Subscription, entry.Name, format, args...)
	f.Holders = holdersOf(entry.Disks)
	for _, d := range entry.Disks {
		f.Roots = append(f.Roots, d.Root.String())
	}
	if entry.Revocation != nil {
		f.Reason = entry.Revocation.Reason
	}
	return f
}

func holdersOf(disks []catalog.Disk) (stores []gallery.StoreID) {
	for _, d := range disks {
		stores = append(stores, d.Stores...)
	}
	slices.Sort(stores)
	return slices.Compact(stores)
}

func (j *judge) protectDisks(rec record) {
	var domains []gallery.Domain
	for _, d := range rec.version.Disks {
		domains = append(domains, d.Domain)
	}
	j.protect(rec, domains...)
}

// judgeUnknownVersion reports a version whose content the cluster does not have under its name. row is the version that
// has the name instead, if there is one.
func (j *judge) judgeUnknownVersion(rec record, ref gallery.VersionRef, row *gallery.ImageVersion, deleted *gallery.DeletedVersion) {
	entry := rec.version
	f := versionFinding(entry, "it was published on %s", printable.Time(entry.Created))
	if entry.Revocation != nil {
		f.Detail += ", and revoked: " + entry.Revocation.Reason
		j.revoked[nameKey(ref)] = true
	}
	if !entry.Deleted.IsZero() {
		j.deleted[nameKey(ref)] = entry
	}
	switch gone := j.deleted[nameKey(ref)]; {
	case gone == entry, gone != nil && gone.Created.Equal(entry.Created) && gone.Deleted.After(rec.writer.Recovered):
		// An abandoned restore may have written this entry from a backup that lacked the deletion.
		f.Conflict = "it was soft-deleted; get it with loggia rescue pull --allow-deleted, or dismiss it"
	case deleted != nil:
		f.Conflict = "its number was used again; purge the cluster's soft-deleted version, and repeat the takeover"
	case row != nil && row.Created.Equal(entry.Created):
		f.Conflict = "the cluster is still importing it; wait for that, or delete the cluster's version and repeat the takeover"
	case row != nil:
		f.Conflict = "its number was used again; delete the cluster's version with other content, and repeat the takeover"
	case entry.Created.Before(j.cluster.Recovered) && rec.key.Generation >= j.recovery.Inherited && !j.hasTimeOf(rec),
		!entry.Created.After(j.recovery.Included[rec.key.Generation]):
		f.Conflict = "the cluster had it, and has deleted it since; dismiss it, or get it back with loggia rescue import"
	}
	f.Missing = true
	if j.dropped[rec.key.ID] {
		f.Dropped = true
		j.recovery.Dropped = append(j.recovery.Dropped, rec.key.ID)
	}
	j.newcomers[nameKey(ref)] = f
	j.report(rec, f)
	j.protectDisks(rec)
}

// judgeKnownVersion compares the entry of a version whose content the cluster has under the same name.
func (j *judge) judgeKnownVersion(rec record, row *gallery.ImageVersion, deleted *gallery.DeletedVersion, disks []catalog.Disk) {
	entry := rec.version
	j.confirmed[nameKey(row.Ref)] = j.confirmed[nameKey(row.Ref)] || !row.Created.Equal(entry.Created)
	j.judgeRevocation(rec, row, deleted)
	if deleted != nil {
		if entry.Deleted.IsZero() && !afterRecovery(j.view, deleted.Deleted) && j.recovery.KnownTo(rec.writer, deleted.Deleted) {
			f := versionFinding(entry, "it was restored or published again, but is soft-deleted in the cluster")
			f.Conflict = "run loggia version restore, or dismiss it"
			j.report(rec, f)
		}
		return
	}

	imported := !row.Created.Equal(entry.Created)
	switch {
	case !entry.Deleted.IsZero():
		if !imported && j.needsWithdrawal(row, entry.Revocation) && !j.recovery.Outdated(rec.writer, entry.Deleted) {
			deletedOn := printable.Time(entry.Deleted)
			j.report(rec, finding(v1.LaterDeletion, entry.Subscription, entry.Name, "it was soft-deleted on %s", deletedOn))
		}
		return
	case imported && !readable(j.view, row):
		j.report(rec, versionFinding(entry, "the cluster's copy of it is not readable"))
		j.protectDisks(rec)
	case len(entry.Signatures) > len(j.view.Signatures(row.Ref)):
		j.report(rec, versionFinding(entry, "it has a signature that the cluster lacks"))
	}

	// If a store's catalog lacks the version, that store cannot tell whether the version was deleted or only moved
	// away. This entry shows that the version still existed and which stores held it, so report that for mergeDeletion.
	later := holdersOf(entry.Disks)
	gone := func(id gallery.StoreID) bool { return id != j.storeID && !slices.Contains(later, id) }
	if slices.ContainsFunc(holdersOf(disks), gone) && !afterRecovery(j.view, row.Created) {
		f := finding(v1.LaterDeletion, entry.Subscription, entry.Name, "")
		f.Agrees = true
		f.Holders = later
		j.report(rec, f)
	}

	// The version was replicated to this store after the recovered state. Keep its entry until this generation writes
	// its own or withdraws the version, or until garbage collection may delete the data.
	_, described := j.want.entries[rec.key.Subject]
	_, kept := j.keep[rec.key]
	if !imported && !described && !kept && !j.current[rec.key.Subject] && j.view.Revocation(row.Ref) == nil {
		j.keep[rec.key] = false
	}
}

// judgeRevocation reports a revocation that the cluster lacks, or the undo of one that it has.
func (j *judge) judgeRevocation(rec record, row *gallery.ImageVersion, deleted *gallery.DeletedVersion) {
	entry := rec.version
	own := j.view.Revocation(row.Ref)
	undoneAt := j.view.RevocationUndone(row.Ref)
	if entry.Revocation == nil && entry.RevocationUndone != 0 {
		j.undone[rec.key.Subject] = rec
	}
	switch {
	case entry.Revocation != nil && undoneAt != 0 && j.recovery.Outdated(rec.writer, entry.Revocation.Time):
	case entry.Revocation != nil && own == nil && undoneAt <= rec.key.Index:
		f := finding(v1.LaterRevocation, entry.Subscription, entry.Name, "it was revoked: %s", entry.Revocation.Reason)
		f.Reason = entry.Revocation.Reason
		if deleted != nil {
			f.Conflict = "it is soft-deleted, and a restore of it would not be revoked; purge it, or dismiss the change"
		}
		j.revoked[nameKey(row.Ref)] = true
		j.report(rec, f)
	case own == nil, deleted != nil:
	case j.repeatsUndone(rec, own):
		j.reportUndo(j.undone[rec.key.Subject])
		j.reportUndo(rec)
	case entry.Revocation != nil:
		if later := entry.Revocation; later.Reason != own.Reason && later.Time.After(own.Time) && !afterRecovery(j.view, own.Time) {
			f := finding(v1.LaterRevocation, entry.Subscription, entry.Name, "it was revoked again: %s", later.Reason)
			f.Reason = later.Reason
			j.report(rec, f)
		}
	case !afterRecovery(j.view, own.Time) && j.recovery.KnownTo(rec.writer, own.Time):
		j.reportUndo(rec)
	}
}

// repeatsUndone reports whether the cluster has taken its revocation over from the entry of an abandoned restore, whose
// backup lacked the undo.
func (j *judge) repeatsUndone(rec record, own *gallery.Revocation) bool {
	lost := rec.version.Revocation
	undo, found := j.undone[rec.key.Subject]
	if !found || lost == nil || lost.Reason != own.Reason || !afterRecovery(j.view, own.Time) {
		return false
	}
	return !lost.Time.After(rec.writer.Recovered) && j.recovery.KnownTo(undo.writer, lost.Time)
}

func (j *judge) reportUndo(rec record) {
	f := finding(v1.LaterRevocation, rec.version.Subscription, rec.version.Name, "its revocation was undone")
	f.Conflict = "a store cannot undo a revocation; run loggia version revoke --undo, or dismiss it"
	j.report(rec, f)
}

// needsWithdrawal reports whether the cluster must still stop serving a version whose deletion the recovery has lost.
// It returns false if an operator has since deleted, restored or revoked the version, or has undone its revocation. A
// revocation that only repeats the lost one, which may be nil, is no such decision.
func (j *judge) needsWithdrawal(row *gallery.ImageVersion, lost *catalog.Revocation) bool {
	own := j.view.Revocation(row.Ref)
	revoked := own != nil && afterRecovery(j.view, own.Time)
	repeated := revoked && lost != nil && lost.Reason == own.Reason
	kept := max(row.Restored, j.view.RevocationUndone(row.Ref)) >= j.cluster.Generation
	return j.view.Version(row.Ref) != nil && !kept && revoked == repeated
}

// judgeDropped reports the versions that the recovered state has in this store, although the later catalog lacked them.
func (j *judge) judgeDropped() {
	if len(j.dropped) == 0 {
		return
	}
	for subject, w := range j.want.entries {
		if w.version == nil || !j.dropped[subject.ID] || !j.needsWithdrawal(w.version, nil) {
			continue
		}
		if j.confirmed[nameKey(w.version.Ref)] {
			j.republished = append(j.republished, subject.ID)
			continue
		}
		j.recovery.Dropped = append(j.recovery.Dropped, subject.ID)
		ref := w.version.Ref
		f := finding(v1.LaterDeletion, ref.Subscription, ref.String(), "it was deleted")
		f.Generation = j.recovery.Last.Generation
		f.Index = j.recovery.Last.Index
		f.Holders = holdersOf(describeDisks(j.view, w.version))
		if j.recovery.Incomplete {
			f.Detail = "its entry is missing"
			f.Conflict = "the catalog may lack it for another reason than a deletion; delete it, or dismiss the change"
		}
		j.findings = append(j.findings, f)
	}
	slices.SortFunc(j.recovery.Dropped, func(a, b catalog.Hash) int { return bytes.Compare(a[:], b[:]) })
	j.recovery.Dropped = slices.Compact(j.recovery.Dropped)
}

// readable reports whether each disk of a version has a complete replica without known damage.
func readable(v *state.View, row *gallery.ImageVersion) bool {
	return !slices.ContainsFunc(row.Disks, func(d gallery.VersionDisk) bool { return !v.HasReplica(d.Disk, state.Intact) })
}
