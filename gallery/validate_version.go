package gallery

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// Validate checks the rules that do not depend on other rows. Disks may be absent: on an update they are kept.
func (v *ImageVersion) Validate() error {
	var f faults
	f.artifact(v.Ref.ImageRef, "image")
	f.unless(v.Ref.Version.Valid(), "name", ruleVersion)
	f.unless(validGroup(v.ResourceGroup), "resourceGroup", ruleGroup)
	f.region("location", v.Location)
	replicas := MaxReplicas
	if v.Ref.Kind == ArtifactApplication {
		f.blobs(v)
		f.app(v.App)
		replicas = MaxAppReplicas
	} else {
		f.disks(v.Disks, v.Imports)
		f.unless(v.App == nil, "properties.publishingProfile.manageActions", "allowed only for applications")
	}
	f.profile(&v.Publishing, replicas)
	f.tags(v.Tags)
	f.unless(!v.Safety.BlockDeletionBeforeEndOfLife || !v.Publishing.EndOfLife.IsZero(),
		"properties.safetyProfile.blockDeletionBeforeEndOfLife", "requires an end-of-life date")
	f.unless(len(v.Sources) <= MaxSources && (len(v.Sources) == 0 || json.Valid(v.Sources)), "properties.storageProfile",
		"sources are JSON of at most %d bytes", MaxSources)
	f.wire(v.Wire)
	return f.err()
}

// disks validates the stored and the pending disks together.
func (f *faults) disks(disks []VersionDisk, imports []DiskImport) {
	if len(disks)+len(imports) == 0 {
		return
	}
	if len(disks)+len(imports) > MaxVersionDisks {
		f.add("properties.storageProfile", "at most %d disks", MaxVersionDisks)
		return
	}
	luns := map[int]int{}
	for i, d := range disks {
		field := f.lun(d.LUN)
		luns[d.LUN]++
		f.unless(i == 0 || disks[i-1].LUN < d.LUN, field+".lun", "LUNs must be unique and in ascending order")
		f.id(field+".disk", string(d.Disk))
		f.oneOf(field+".hostCaching", d.HostCaching, "", CachingNone, CachingReadOnly, CachingReadWrite)
		f.unless(!slices.ContainsFunc(disks[:i], func(x VersionDisk) bool { return x.Disk == d.Disk }), field,
			"each disk must have a different source")
	}
	for i := range imports {
		d := &imports[i]
		field := f.lun(d.LUN)
		luns[d.LUN]++
		f.unless((i == 0 || imports[i-1].LUN < d.LUN) && luns[d.LUN] == 1, field+".lun",
			"LUNs must be unique and in ascending order")
		f.importOf(field+".source", &d.Import)
		f.oneOf(field+".hostCaching", d.HostCaching, "", CachingNone, CachingReadOnly, CachingReadWrite)
		sameDisk := func(x DiskImport) bool { return x.Same(&d.Import) && x.Options.Member == d.Options.Member }
		f.unless(!slices.ContainsFunc(imports[:i], sameDisk), field, "each disk must have a different source")
	}
	f.unless(luns[LUNOS] == 1, "properties.storageProfile.osDiskImage", "must have exactly one OS disk (LUN -1)")
}

// lun validates the LUN of an image's disk and returns the disk's JSON path.
func (f *faults) lun(n int) string {
	if n == LUNOS {
		return "properties.storageProfile.osDiskImage"
	}
	field := fmt.Sprintf("properties.storageProfile.dataDiskImages[lun=%d]", n)
	f.unless(n >= 0 && n <= MaxLUN, field+".lun", "0 to %d", MaxLUN)
	return field
}

func (f *faults) profile(p *PublishingProfile, replicas int) {
	const at = "properties.publishingProfile."
	f.unless(p.ReplicaCount >= 0 && p.ReplicaCount <= replicas, at+"replicaCount", "must be 1 to %d", replicas)
	f.class(at+"storageAccountType", p.StorageClass)
	f.priority(at+"priority", p.Priority)
	f.oneOf(at+"replicationMode", p.ReplicationMode, "", ReplicationFull, ReplicationShallow)
	f.unless(p.ReplicationMode != ReplicationShallow || p.single(), at+"replicationMode",
		"a Shallow version has one replica, in its own region")
	for i, t := range withinLimit(f, at+"targetRegions", p.TargetRegions, MaxTargetRegions) {
		field := fmt.Sprintf("%stargetRegions[%d]", at, i)
		f.region(field+".name", t.Region)
		f.unless(t.ReplicaCount >= 0 && t.ReplicaCount <= replicas, field+".regionalReplicaCount", "must be 1 to %d", replicas)
		f.class(field+".storageAccountType", t.StorageClass)
		f.priority(field+".priority", t.Priority)
		f.additionalReplicas(field+".additionalReplicaSets", p, t, replicas)
		f.unless(!slices.ContainsFunc(p.TargetRegions[:i], func(x TargetRegion) bool { return x.Region == t.Region }),
			field+".name", "region %q is named twice", t.Region)
	}
}

// single reports whether a profile requests at most one replica, in the home region.
func (p *PublishingProfile) single() bool {
	return len(p.TargetRegions) <= 1 && p.ReplicaCount <= 1 && (len(p.TargetRegions) == 0 || p.TargetRegions[0].ReplicaCount <= 1)
}

func (f *faults) priority(field string, p Priority) {
	f.oneOf(field, string(p), "", string(PriorityHigh), string(PriorityNormal), string(PriorityLow))
}

func (f *faults) class(field string, c StorageClass) {
	f.oneOf(field, string(c), "", string(StandardLRS), string(StandardZRS), string(PremiumLRS))
}

// CheckUpdate returns ErrImmutable if v changes an immutable field of old. The mutable fields are the target regions,
// replica counts, excludeFromLatest, endOfLifeDate, tags and the safety profile. A newly added region may have any
// storage class.
func (v *ImageVersion) CheckUpdate(old *ImageVersion) error {
	f := faults{kind: ErrImmutable}
	f.same(strings.EqualFold(v.ResourceGroup, old.ResourceGroup), "resourceGroup")
	f.same(v.Location == old.Location, "location")
	f.same(sameDisks(v, old), "properties.storageProfile")
	sameApp(&f, v.App, old.App)
	f.same(orClass(v.Publishing.StorageClass) == orClass(old.Publishing.StorageClass), "properties.publishingProfile.storageAccountType")
	f.same(orFull(v.Publishing.ReplicationMode) == orFull(old.Publishing.ReplicationMode), "properties.publishingProfile.replicationMode")
	for i, t := range v.Publishing.Targets() {
		if was, ok := old.Publishing.Target(t.Region); ok {
			f.same(was.StorageClass == t.StorageClass, fmt.Sprintf("properties.publishingProfile.targetRegions[%d].storageAccountType", i))
		}
	}
	return f.err()
}

// sameDisks compares disks by LUN. A disk whose import has completed in the meantime counts as unchanged.
func sameDisks(v, old *ImageVersion) bool {
	ready := slices.EqualFunc(v.Disks, old.Disks, func(x, y VersionDisk) bool {
		return x.LUN == y.LUN && x.Disk == y.Disk && x.HostCaching == y.HostCaching
	})
	return ready && slices.EqualFunc(v.Imports, old.Imports, func(x, y DiskImport) bool {
		return x.LUN == y.LUN && x.HostCaching == y.HostCaching && x.Same(&y.Import)
	})
}

func orClass(c StorageClass) StorageClass {
	if c == "" {
		return StandardLRS
	}
	return c
}

func orFull(mode string) string {
	if mode == "" {
		return ReplicationFull
	}
	return mode
}
