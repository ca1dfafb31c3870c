package galleries

import (
	"fmt"
	"slices"
	"strings"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/machine/internal/encryption"
	"loggia/fsm/machine/internal/releases"
	"loggia/fsm/machine/internal/replicas"
	"loggia/fsm/machine/internal/uploads"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

func versionPut(e *apply.Entry, c *command.VersionPut) (*gallery.ImageVersion, error) {
	row := c.Version
	name := row.Ref.String()
	image := e.Image(row.Ref.ImageRef)
	if image == nil {
		return nil, apply.NotFound(apply.DefinitionNoun(row.Ref.ImageRef), row.Ref.ImageRef)
	}
	g := e.Gallery(image.Ref.GalleryRef)
	if g == nil {
		return nil, apply.NotFound("gallery", row.Ref.GalleryRef)
	}
	if err := apply.CheckGroupNotDeleting(e.View, g.Group()); err != nil {
		return nil, err
	}

	if err := resolveDeleted(e.Tx, c); err != nil {
		return nil, err
	}
	if err := discardReplaced(e, c); err != nil {
		return nil, err
	}
	old := e.VersionByNumber(row.Ref)
	if old != nil && old.Ref.Version != row.Ref.Version {
		return nil, gallery.SecondSpelling(row.Ref, old.Ref.Version)
	}
	var etag uint64
	if old != nil {
		etag = old.ETag
	}
	if err := apply.CheckPrecondition(c.If, name, etag); err != nil {
		return nil, err
	}

	row.Ref.ImageRef = image.Ref
	row.ResourceGroup = image.ResourceGroup
	row.Publishing.EndOfLife = row.Publishing.EndOfLife.UTC()
	row.Disks = slices.Clone(row.Disks)
	prepare := func(row *gallery.ImageVersion) error { return prepareNewVersion(e, row, g) }
	if old != nil {
		prepare = func(row *gallery.ImageVersion) error { return prepareVersionUpdate(e.View, row, old) }
	}
	if err := prepare(&row); err != nil {
		return nil, apply.WithResource(err, name)
	}

	if old != nil && !c.AllowRemoval {
		if err := checkDroppedReplicas(e.View, &row, old); err != nil {
			return nil, apply.WithResource(err, name)
		}
	}
	if err := checkTargets(e.View, &row, old); err != nil {
		return nil, apply.WithResource(err, name)
	}
	if err := checkReplicaTotal(e.View, &row, old); err != nil {
		return nil, apply.WithResource(err, name)
	}
	if err := encryption.AssignKeys(e.Tx, &row, old); err != nil {
		return nil, apply.WithResource(err, name)
	}
	if err := encryption.CheckRequired(image, &row, old, c.Restore); err != nil {
		return nil, err
	}

	row.ExcludedByDrain = staysExcludedByDrain(&row, old)
	row.BIOSOnly = old != nil && old.BIOSOnly
	row.ImportedFile = importedFileAfter(e, &row, old)
	row.Restored = restoredAt(e, c, old)
	row.Undeleted = undeletedAt(e, c, old)
	row.Operation = e.WaitForVersion(&row)
	row.ETag = e.Index()
	row.Updated = e.Now()
	row.UpdatedBy = e.Principal
	putVersion(e.Tx, &row)

	if old == nil && c.Revoked != "" {
		e.AddNote("revoked, reason: " + c.Revoked)
		releases.SetRevocation(e.Tx, row.Ref, &gallery.Revocation{Reason: c.Revoked, By: e.Principal, Time: e.Now()})
	}
	if old != nil {
		if err := releases.RecheckSignatures(e, row.Ref.ImageRef, old.Wire, row.Wire); err != nil {
			return nil, err
		}
		for _, d := range row.Disks {
			replicas.RetryReplicas(e.Tx, d.Disk)
		}
	}
	return &row, nil
}

// prepareNewVersion checks a new version and fills in its disk sizes and defaults.
func prepareNewVersion(e *apply.Entry, row *gallery.ImageVersion, g *gallery.Gallery) error {
	if len(row.Disks)+len(row.Imports) == 0 {
		return apply.Invalid("", "properties.storageProfile.osDiskImage", "required")
	}
	for i := range row.Disks {
		if err := fillDisk(e.View, row.Ref, &row.Disks[i], e.DiskDomain(row, row.Disks[i].LUN, g.Domain())); err != nil {
			return err
		}
	}
	if err := checkImports(e.View, row); err != nil {
		return err
	}
	if len(row.Publishing.TargetRegions) == 0 {
		row.Publishing.TargetRegions = []gallery.TargetRegion{{Region: row.Location}}
	}
	row.Created = e.Now()
	row.CreatedBy = e.Principal
	return e.LateRefusal
}

// fillDisk copies the size from the disk's row and sets the default host caching. A disk of another domain gets the
// same error as a missing disk, so that the caller cannot learn that it exists (S2).
func fillDisk(view *state.View, ref gallery.VersionRef, d *gallery.VersionDisk, domain gallery.Domain) error {
	field := ref.DiskField(d.LUN)
	disk := view.Disk(d.Disk)
	if disk == nil || disk.Domain != domain {
		return apply.Invalid("", field, "no disk %s", d.Disk)
	}
	if disk.Kind != ref.Content() {
		return apply.Invalid("", field, "%s is no %s", d.Disk, ref.Content())
	}
	d.SizeBytes = disk.Size
	if ref.Kind == gallery.ArtifactApplication {
		d.HostCaching = ""
		return checkBlobSize(d, field)
	}
	if d.HostCaching == "" {
		d.HostCaching = gallery.CachingNone
	}
	return nil
}

// checkBlobSize checks the size of an application's package or configuration file.
func checkBlobSize(d *gallery.VersionDisk, field string) error {
	limit := int64(gallery.MaxAppPackage)
	if d.LUN == gallery.LUNConfig {
		limit = gallery.MaxAppConfig
	}
	if d.SizeBytes > limit {
		return apply.Invalid("", field, "must be at most %d bytes", limit)
	}
	return nil
}

// prepareVersionUpdate checks the update of a version. Disks, imports and target regions that the update omits are
// copied from old.
func prepareVersionUpdate(view *state.View, row, old *gallery.ImageVersion) error {
	if len(row.Disks) == 0 {
		row.Disks = slices.Clone(old.Disks)
	}
	if len(row.Imports) == 0 {
		row.Imports = old.Imports
	}
	row.Imports = slices.Clone(row.Imports)
	for i := range min(len(row.Disks), len(old.Disks)) {
		d := &row.Disks[i]
		was := old.Disks[i]
		d.SizeBytes = was.SizeBytes
		if d.HostCaching == "" {
			d.HostCaching = was.HostCaching
		}
	}

	if len(row.Publishing.TargetRegions) == 0 {
		row.Publishing.TargetRegions = old.Publishing.TargetRegions
	}
	keepPriorities(&row.Publishing, &old.Publishing)

	if err := row.CheckUpdate(old); err != nil {
		return err
	}

	for i := range row.Imports {
		if was := &old.Imports[i]; uploads.RetriesImport(&was.Import, &row.Imports[i].Import) {
			row.Imports[i].Import = *uploads.UntriedImport(&row.Imports[i].Import)
		} else if row.Imports[i].Options != was.Options { // both are empty before cluster version 10
			return apply.Fail(gallery.ErrConflict, "",
				"the import is running with other options; wait for it to end, or delete the version")
		} else {
			row.Imports[i] = *was
		}
	}

	row.Ref = old.Ref
	row.Created = old.Created
	row.CreatedBy = old.CreatedBy
	return nil
}

// keepPriorities keeps the old replication priorities where a write omits them, because Azure clients never send them.
func keepPriorities(p, old *gallery.PublishingProfile) {
	if p.Priority == "" {
		p.Priority = old.Priority
	}
	p.TargetRegions = slices.Clone(p.TargetRegions)
	for i := range p.TargetRegions {
		t := &p.TargetRegions[i]
		for _, was := range old.TargetRegions {
			if was.Region == t.Region && t.Priority == "" {
				t.Priority = was.Priority
			}
		}
	}
}

// checkTargets checks the target regions against the cluster's regions and stores.
func checkTargets(view *state.View, row, old *gallery.ImageVersion) error {
	home := false
	for i, t := range row.Publishing.Targets() {
		home = home || t.Region == row.Location
		if view.Region(t.Region) == nil {
			return apply.Invalid("", fmt.Sprintf("%s[%d].name", apply.TargetsField, i), "no region %q in this cluster", t.Region)
		}
		for _, set := range t.ReplicaSets() {
			if old != nil && old.Publishing.ReplicasIn(t.Region, set.StorageClass) > 0 {
				continue // already placed
			}
			if view.WitnessRegion(t.Region) { // Slots would refuse it too, but blame the storage class
				return apply.Invalid("", fmt.Sprintf("%s[%d].name", apply.TargetsField, i),
					"region %q has only a witness, which stores no images; name other regions", t.Region)
			}
			if _, err := gallery.Slots(set, replicas.StoresOf(view, t.Region)); err != nil {
				return inTarget(err, i)
			}
		}
	}
	if !home && apply.Knows(view, feature.RegionDrain) && old != nil && !old.TargetsHome() {
		return nil // its home region was drained or removed
	}
	if !home && view.Region(row.Location) != nil {
		return apply.Invalid("", apply.TargetsField, "must include the version's home region %q", row.Location)
	}
	if !home && old == nil {
		return apply.Invalid("", "location", "no region %q in this cluster", row.Location)
	}
	return nil
}

// checkReplicaTotal limits a version's replicas across all regions. A version that had more before the limit existed
// may keep them. From cluster version 10 on, only the per-region limit of Validate applies.
func checkReplicaTotal(view *state.View, row, old *gallery.ImageVersion) error {
	n := totalReplicas(row)
	if !apply.Knows(view, feature.Tenancy) || apply.Knows(view, feature.ReplicaSets) ||
		n <= gallery.MaxVersionReplicas || old != nil && n <= totalReplicas(old) {
		return nil
	}
	return &gallery.Error{
		Kind:    gallery.ErrQuota,
		Field:   apply.TargetsField,
		Message: fmt.Sprintf("a version can have at most %d replicas across all regions, got %d", gallery.MaxVersionReplicas, n),
	}
}

func totalReplicas(v *gallery.ImageVersion) int {
	n := 0
	for _, t := range v.Publishing.Targets() {
		n += t.ReplicaCount
	}
	return n
}

func inTarget(err error, i int) error {
	if e, ok := err.(*gallery.Error); ok {
		return apply.Invalid("", fmt.Sprintf("%s[%d].%s", apply.TargetsField, i, e.Field), "%s", e.Message)
	}
	return err
}

// checkDroppedReplicas refuses to drop regions that have finished replicas, unless the safety profile allows it.
// Before cluster version 10 it also refuses lower replica counts.
func checkDroppedReplicas(view *state.View, row, old *gallery.ImageVersion) error {
	if row.Safety.AllowDeletionOfReplicatedLocations || old.Safety.AllowDeletionOfReplicatedLocations {
		return nil
	}
	var dropped []string
	for _, was := range old.Publishing.ReplicaSets() {
		if _, stays := row.Publishing.Target(was.Region); stays && apply.Knows(view, feature.ReplicaSets) {
			continue
		}
		keep := row.Publishing.ReplicasIn(was.Region, was.StorageClass)
		if keep < was.ReplicaCount && hasCompletedBeyond(view, old, was, keep) {
			dropped = append(dropped, string(was.Region))
		}
	}
	if len(dropped) == 0 {
		return nil
	}
	return &gallery.Error{
		Kind:  gallery.ErrNotAllowed,
		Field: apply.TargetsField,
		Message: "finished replicas would be deleted in " + strings.Join(slices.Compact(dropped), ", ") +
			"; set safetyProfile.allowDeletionOfReplicatedLocations to allow it",
	}
}

// hasCompletedBeyond reports whether v has a Completed replica in target t, other than in the first keep slots.
func hasCompletedBeyond(view *state.View, v *gallery.ImageVersion, t gallery.TargetRegion, keep int) bool {
	slots := gallery.SlotNumbers(t.StorageClass, t.ReplicaCount)[len(gallery.SlotNumbers(t.StorageClass, keep)):]
	for _, d := range v.Disks {
		for _, n := range slots {
			r := view.Replica(gallery.ReplicaKey{Disk: d.Disk, Region: t.Region, Slot: n})
			if r != nil && r.State == gallery.ReplicaCompleted {
				return true
			}
		}
	}
	return false
}

// putVersion stores a version, plans its replicas and updates its mirror and its operations. A version gets replicas
// only once all its disks are imported.
func putVersion(tx *state.Tx, row *gallery.ImageVersion) {
	recordUsage(tx, tx.Version(row.Ref), row)
	if len(row.Imports) == 0 {
		row.Imports = nil
	}
	state.Put(tx, row)
	trackMirror(tx, row.Ref, row)
	for _, d := range row.Disks {
		replicas.PlanDiskForOne(tx, d.Disk)
	}
	replicas.UpdateVersionOperations(tx, row)
}
