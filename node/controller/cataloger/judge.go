package cataloger

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"loggia/api/resource"
	v1 "loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/printable"
	"loggia/node/data/catalog"
)

// verdict is the result of comparing a store's entries from before a recovery with the cluster state.
type verdict struct {
	headKey  catalog.Key
	head     *catalog.Head // nil if the store has no readable one
	dataKeys *dataKeys

	// The remaining fields are empty unless the cluster has been recovered.
	recovery *catalog.Recovery // for the next head
	findings []resource.Finding
	// republished has the dropped versions that a later entry shows as published again with the same content.
	republished []catalog.Hash
	// keep contains the entries of earlier generations that stay in the store. The value is true if the entry is
	// evidence of a lost change. Not even garbage collection may remove such an entry.
	keep map[catalog.Key]bool
	// unknown lists, for each domain, the entries of versions whose data the cluster state does not account for.
	// Garbage collection would delete that data, so it must not run in these domains.
	unknown map[gallery.Domain][]catalog.Key
	// unknownNames has the names of those versions, as far as their entries are readable and belong to the default tenant.
	unknownNames map[gallery.Domain][]string
	// laterReplicas has the domains in which a pending change of settings concerns a replica that the state lacks.
	laterReplicas map[gallery.Domain]bool
	// moves has the entries which show that a version has left another store, and the version of each.
	moves map[catalog.Key]v1.LaterChange
	// laterKeys has the wrapped keys that the cluster can adopt.
	laterKeys map[gallery.Domain]*catalog.DataKey
}

// changes returns the findings that need an operator.
func (v *verdict) changes() []resource.Finding {
	return slices.DeleteFunc(slices.Clone(v.findings), func(f resource.Finding) bool { return f.Agrees })
}

// judge decides which entries of earlier generations are evidence of changes that the cluster state lacks. An entry
// stops being evidence once the state includes its change, or once an operator has made a different decision since the
// recovery.
type judge struct {
	reading
	*verdict
	cluster   *gallery.Cluster
	dismissed bool

	current    map[catalog.Subject]bool // the subjects that have an entry of the current generation
	dropped    map[catalog.Hash]bool    // Recovery.Dropped, which gets back those that still matter
	revoked    map[gallery.VersionRef]bool
	newcomers  map[gallery.VersionRef]resource.Finding // later versions that the state lacks, or has with other content
	confirmed  map[gallery.VersionRef]bool             // versions of the cluster that were published again later, with the same content
	deleted    map[gallery.VersionRef]*catalog.Version // newcomers that an entry shows as soft-deleted
	undone     map[catalog.Subject]record              // the later entries that show the undo of a revocation
	unreadable map[gallery.Domain][]record
	lastChange map[resourceName]time.Time         // according to any later entry
	describers map[resourceName][]gallery.StoreID // see describedBy
}

func newJudge(r reading, out *verdict) *judge {
	j := &judge{
		reading:    r,
		verdict:    out,
		cluster:    r.view.Cluster(),
		current:    map[catalog.Subject]bool{},
		dropped:    map[catalog.Hash]bool{},
		revoked:    map[gallery.VersionRef]bool{},
		newcomers:  map[gallery.VersionRef]resource.Finding{},
		confirmed:  map[gallery.VersionRef]bool{},
		deleted:    map[gallery.VersionRef]*catalog.Version{},
		undone:     map[catalog.Subject]record{},
		unreadable: map[gallery.Domain][]record{},
		lastChange: map[resourceName]time.Time{},
	}
	j.dismissed = slices.Contains(j.cluster.Dismissed, r.storeID)
	for _, k := range r.listed {
		if k.Generation == j.cluster.Generation {
			j.current[k.Subject] = true
		}
	}
	for _, id := range out.recovery.Dropped {
		j.dropped[id] = true
	}
	out.recovery.Dropped = nil
	out.unknown = map[gallery.Domain][]catalog.Key{}
	out.unknownNames = map[gallery.Domain][]string{}
	out.laterReplicas = map[gallery.Domain]bool{}
	out.moves = map[catalog.Key]v1.LaterChange{}
	out.laterKeys = map[gallery.Domain]*catalog.DataKey{}
	return j
}

// decide fills in the verdict. The records are ordered from oldest to newest.
func (j *judge) decide(ctx context.Context, records []record) {
	for _, rec := range records {
		j.noteChangeTimes(rec)
		switch {
		case !rec.later:
		case rec.fault != nil:
			j.unreadable[rec.key.Domain] = append(j.unreadable[rec.key.Domain], rec)
		case rec.version != nil:
			j.judgeVersion(rec)
		}
	}
	j.judgeDropped()
	j.judgeUnreadable()

	// Channels come after the versions, whose revocations decide what a channel serves.
	for _, rec := range records {
		j.judgeSettings(rec)
		if rec.definition != nil {
			j.judgeChannels(rec)
		}
	}

	wrappings := map[gallery.Domain][]record{}
	for _, rec := range slices.Backward(records) {
		if rec.dataKey != nil {
			wrappings[rec.key.Domain] = append(wrappings[rec.key.Domain], rec)
		}
	}
	for domain, newestFirst := range wrappings {
		j.judgeKeys(ctx, domain, newestFirst)
	}

	j.keepWhatVersionsNeed(records)
	j.recovery.Kept = catalog.KeptSum(slices.Collect(maps.Keys(j.keep)))
	j.recovery.KeptCount = len(j.keep)
}

// report records a finding and keeps its entry, unless the operator has dismissed the store's changes.
func (j *judge) report(rec record, f resource.Finding) {
	if j.dismissed {
		return
	}
	f.Generation = rec.key.Generation
	f.Index = rec.key.Index
	j.findings = append(j.findings, f)
	j.keep[rec.key] = j.keep[rec.key] || !f.Agrees
	if f.Agrees && f.Kind == v1.LaterDeletion {
		j.moves[rec.key] = f.LaterChange
	}
}

// protect stops garbage collection in the domains of a version that the cluster does not know.
func (j *judge) protect(rec record, domains ...gallery.Domain) {
	if j.dismissed {
		return
	}
	slices.Sort(domains)
	for _, domain := range slices.Compact(domains) {
		j.unknown[domain] = append(j.unknown[domain], rec.key)
		if rec.version != nil && domain.Tenant() == j.cluster.Tenant {
			j.unknownNames[domain] = append(j.unknownNames[domain], rec.version.Name)
		}
	}
}

func finding(kind string, subscription gallery.SubscriptionID, name, format string, args ...any) resource.Finding {
	return resource.Finding{LaterChange: v1.LaterChange{
		Kind:         kind,
		Subscription: string(subscription),
		Name:         name,
		Detail:       fmt.Sprintf(format, args...),
	}}
}

// nameKey normalizes a version reference for use as a map key. It ignores case and leading zeros, as the cluster does
// when it looks up a version.
func nameKey(ref gallery.VersionRef) gallery.VersionRef {
	ref.Version.Zeros = 0
	return ref.Fold()
}

// judgeUnreadable reports the later entries that cannot be read as changes, because any of them may record a version or
// a revocation that the cluster lacks.
func (j *judge) judgeUnreadable() {
	for _, domain := range slices.Sorted(maps.Keys(j.unreadable)) {
		records := j.unreadable[domain]
		f := finding(v1.LaterUnreadable, "", string(domain), "%s cannot be read: %s",
			printable.Count(len(records), "catalog object"), gallery.ErrorText(records[0].fault.Error()))
		f.Conflict = "restore the region's key if it is missing; otherwise compare with loggia rescue list, and dismiss it"
		j.report(records[0], f)

		for _, rec := range records {
			if !j.dismissed {
				j.keep[rec.key] = true
			}
			if _, known := j.want.entries[rec.key.Subject]; !known && rec.key.Kind == catalog.KindVersion {
				j.protect(rec, domain, gallery.DomainOf(domain.Tenant())) // its other disks may be unencrypted
			}
		}
	}
}

// keepWhatVersionsNeed keeps the entries that loggia rescue needs in order to read and import versions. These are the
// gallery and definition entries of each domain with a kept version that this generation does not describe, and the
// data key entries of each domain that a kept or desired entry uses. An entry is not kept if this generation writes its
// own for the same subject.
func (j *judge) keepWhatVersionsNeed(records []record) {
	hasVersions := map[gallery.Domain]bool{}
	needsKey := map[gallery.Domain]bool{}
	for _, rec := range records {
		if _, kept := j.keep[rec.key]; !kept {
			continue
		}
		needsKey[rec.key.Domain] = true
		if _, described := j.want.entries[rec.key.Subject]; !described && rec.key.Kind == catalog.KindVersion {
			hasVersions[rec.key.Domain] = true
		}
		if rec.version != nil {
			for _, d := range rec.version.Disks {
				needsKey[d.Domain] = true
			}
		}
	}
	for subject := range j.want.entries {
		needsKey[subject.Domain] = true
	}

	for _, rec := range records {
		_, described := j.want.entries[rec.key.Subject]
		_, kept := j.keep[rec.key]
		needed := hasVersions[rec.key.Domain] && rec.key.Kind != catalog.KindVersion ||
			needsKey[rec.key.Domain] && rec.key.Kind == catalog.KindDataKey
		if needed && !described && !kept {
			j.keep[rec.key] = false
		}
	}
}

// storedVersion returns the live or soft-deleted version with a number. The second result is set for a soft-deleted one.
func storedVersion(v *state.View, ref gallery.VersionRef) (*gallery.ImageVersion, *gallery.DeletedVersion) {
	if row := v.VersionByNumber(ref); row != nil {
		return row, nil
	}
	if deleted := v.DeletedVersion(ref); deleted != nil {
		return &deleted.Version, deleted
	}
	return nil, nil
}
