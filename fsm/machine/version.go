package machine

import (
	"fmt"
	"slices"
	"strings"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

func versionPut(e *entry, c *command.VersionPut) (*gallery.ImageVersion, error) {
	row := c.Version
	name := row.Ref.String()
	image := e.Image(row.Ref.ImageRef)
	if image == nil {
		return nil, notFound(definitionNoun(row.Ref.ImageRef), row.Ref.ImageRef)
	}
	g := e.Gallery(image.Ref.GalleryRef)
	if g == nil {
		return nil, notFound("gallery", row.Ref.GalleryRef)
	}
	if err := checkGroupNotDeleting(e.View, g.Group()); err != nil {
		return nil, err
	}
	if err := resolveDeleted(e.Tx, c); err != nil {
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
	if err := checkPrecondition(c.If, name, etag); err != nil {
		return nil, err
	}
	row.Ref.ImageRef, row.ResourceGroup = image.Ref, image.ResourceGroup
	row.Publishing.EndOfLife = row.Publishing.EndOfLife.UTC()
	row.Disks = slices.Clone(row.Disks)
	prepare := func(row *gallery.ImageVersion) error { return prepareNewVersion(e, row, g) }
	if old != nil {
		prepare = func(row *gallery.ImageVersion) error { return prepareVersionUpdate(e.View, row, old) }
	}
	if err := prepare(&row); err != nil {
		return nil, withResource(err, name)
	}
	if old != nil && !c.AllowRemoval {
		if err := checkDroppedReplicas(e.View, &row, old); err != nil {
			return nil, withResource(err, name)
		}
	}
	if err := checkTargets(e.View, &row, old); err != nil {
		return nil, withResource(err, name)
	}
	if err := checkReplicaTotal(e.View, &row, old); err != nil {
		return nil, withResource(err, name)
	}
	if err := applyEncryption(e.Tx, &row, old); err != nil {
		return nil, withResource(err, name)
	}
	if err := checkRequiredEncryption(image, &row, old, c.Restore); err != nil {
		return nil, err
	}
	row.ExcludedByDrain = staysExcludedByDrain(&row, old)
	row.BIOSOnly = old != nil && old.BIOSOnly
	row.Operation = e.waitForVersion(&row)
	row.ETag, row.Updated, row.UpdatedBy = e.Index(), e.Now(), e.Principal
	putVersion(e.Tx, &row)
	if old != nil {
		if err := recheckSignatures(e, row.Ref.ImageRef, old.Wire, row.Wire); err != nil {
			return nil, err
		}
		for _, d := range row.Disks {
			retryReplicas(e.Tx, d.Disk)
		}
	}
	return &row, nil
}

// prepareNewVersion checks a new version and fills in its disk sizes and defaults.
func prepareNewVersion(e *entry, row *gallery.ImageVersion, g *gallery.Gallery) error {
	if len(row.Disks)+len(row.Imports) == 0 {
		return invalid("", "properties.storageProfile.osDiskImage", "required")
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
	row.Created, row.CreatedBy = e.Now(), e.Principal
	return e.lateRefusal
}

// fillDisk copies the size from the disk's row and sets the default caching. A disk of another domain gets the same
// error as a missing one (S2).
func fillDisk(view *state.View, ref gallery.VersionRef, d *gallery.VersionDisk, domain gallery.Domain) error {
	field := ref.DiskField(d.LUN)
	disk := view.Disk(d.Disk)
	if disk == nil || disk.Domain != domain {
		return invalid("", field, "no disk %s", d.Disk)
	}
	if disk.Kind != ref.Content() {
		return invalid("", field, "%s is no %s", d.Disk, ref.Content())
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
		return invalid("", field, "must be at most %d bytes", limit)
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
		d, was := &row.Disks[i], old.Disks[i]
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
		if was := &old.Imports[i]; retriesImport(&was.Import, &row.Imports[i].Import) {
			row.Imports[i].Import = *untriedImport(&row.Imports[i].Import)
		} else if row.Imports[i].Options != was.Options { // both are empty before cluster version 10
			return fail(gallery.ErrConflict, "", "the import is running with other options; wait for it to end, or delete the version")
		} else {
			row.Imports[i] = *was
		}
	}
	row.Ref, row.Created, row.CreatedBy = old.Ref, old.Created, old.CreatedBy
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

const targetsField = "properties.publishingProfile.targetRegions"

// checkTargets checks the target regions against the cluster's regions and stores.
func checkTargets(view *state.View, row, old *gallery.ImageVersion) error {
	home := false
	for i, t := range row.Publishing.Targets() {
		home = home || t.Region == row.Location
		if view.Region(t.Region) == nil {
			return invalid("", fmt.Sprintf("%s[%d].name", targetsField, i), "no region %q in this cluster", t.Region)
		}
		for _, set := range t.ReplicaSets() {
			if old != nil && old.Publishing.ReplicasIn(t.Region, set.StorageClass) > 0 {
				continue // already placed
			}
			if _, err := gallery.Slots(set, storesOf(view, t.Region)); err != nil {
				return inTarget(err, i)
			}
		}
	}
	if !home && knows(view, feature.RegionDrain) && old != nil && !old.TargetsHome() {
		return nil // its home region was drained or removed
	}
	if !home && view.Region(row.Location) != nil {
		return invalid("", targetsField, "must include the version's home region %q", row.Location)
	}
	if !home && old == nil {
		return invalid("", "location", "no region %q in this cluster", row.Location)
	}
	return nil
}

// checkReplicaTotal limits a version's replicas across all regions. A version that had more before the limit existed
// may keep them. From cluster version 10 on, only the per-region limit of Validate applies.
func checkReplicaTotal(view *state.View, row, old *gallery.ImageVersion) error {
	n := totalReplicas(row)
	if !knows(view, feature.Tenancy) || knows(view, feature.ReplicaSets) || n <= gallery.MaxVersionReplicas || old != nil && n <= totalReplicas(old) {
		return nil
	}
	return &gallery.Error{Kind: gallery.ErrQuota, Field: targetsField,
		Message: fmt.Sprintf("a version can have at most %d replicas across all regions, got %d", gallery.MaxVersionReplicas, n)}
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
		return invalid("", fmt.Sprintf("%s[%d].%s", targetsField, i, e.Field), "%s", e.Message)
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
		if _, stays := row.Publishing.Target(was.Region); stays && knows(view, feature.ReplicaSets) {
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
	return &gallery.Error{Kind: gallery.ErrNotAllowed, Field: targetsField,
		Message: "finished replicas would be deleted in " + strings.Join(slices.Compact(dropped), ", ") + "; set safetyProfile.allowDeletionOfReplicatedLocations to allow it"}
}

// hasCompletedBeyond reports whether v has a Completed replica in target t, other than in the first keep slots.
func hasCompletedBeyond(view *state.View, v *gallery.ImageVersion, t gallery.TargetRegion, keep int) bool {
	slots := gallery.SlotNumbers(t.StorageClass, t.ReplicaCount)[len(gallery.SlotNumbers(t.StorageClass, keep)):]
	for _, d := range v.Disks {
		for _, n := range slots {
			if r := view.Replica(gallery.ReplicaKey{Disk: d.Disk, Region: t.Region, Slot: n}); r != nil && r.State == gallery.ReplicaCompleted {
				return true
			}
		}
	}
	return false
}

func versionDelete(e *entry, c *command.VersionDelete) (*none, error) {
	row := e.Version(c.Ref)
	if row == nil {
		return nil, notFound("image version", c.Ref)
	}
	if err := checkPrecondition(c.If, c.Ref.String(), row.ETag); err != nil {
		return nil, err
	}
	if err := checkVersionDeletable(e.Tx, row); err != nil {
		return nil, err
	}
	if err := checkNotOnChannel(e.View, row.Ref); err != nil {
		return nil, err
	}
	removeVersion(e, row, c.Purge)
	return nil, nil
}

// checkVersionDeletable refuses to delete a version that is protected until its end of life.
func checkVersionDeletable(tx *state.Tx, row *gallery.ImageVersion) error {
	kind := gallery.ErrNotAllowed
	if knows(tx.View, feature.Tenancy) {
		kind = gallery.ErrBlockedBeforeEOL
	}
	if end := row.Publishing.EndOfLife; row.Safety.BlockDeletionBeforeEndOfLife && tx.Now().Before(end) {
		return &gallery.Error{Kind: kind, Resource: row.Ref.String(), Field: "properties.safetyProfile.blockDeletionBeforeEndOfLife",
			Message: "it cannot be deleted before its end of life on " + end.Format("2006-01-02T15:04:05Z")}
	}
	return nil
}

// removeVersion deletes a version and everything that only it needed. purge bypasses soft delete.
func removeVersion(e *entry, row *gallery.ImageVersion, purge bool) {
	recordUsage(e.Tx, row, nil)
	rememberRemoved(e.Tx, row)
	if !purge {
		retainDeleted(e, row)
	} else if softDeletePolicy(e.View, row.Ref.GalleryRef).Enabled {
		recordPurge(e, row.Ref, e.Principal, "the deletion bypassed soft delete")
	}
	if len(row.Imports) > 0 {
		discardImports(e.Tx, row.Ref.Subscription, row.Scope())
	}
	for _, u := range e.DownloadURLs(row.Ref) {
		state.Delete(e.Tx, u)
	}
	state.Delete(e.Tx, row)
	dropDownloads(e.Tx, row.Ref)
	dropSignatures(e.Tx, row.Ref)
	dropBootHints(e.Tx, row.Ref)
	trackMirror(e.Tx, row.Ref, nil)
	dropFromChannels(e.Tx, row.Ref)
	passRevocationToDisks(e.Tx, row)
	if e.DeletedVersion(row.Ref) == nil { // a soft-deleted version stays revoked
		setRevocation(e.Tx, row.Ref, nil)
	}
	for _, d := range row.Disks {
		releaseDisk(e.Tx, d.Disk)
	}
	dropFeedDigests(e.Tx, row.Ref)
	failOperationsOfDeleted(e.Tx, e.OperationsOfVersion(row.Ref))
	dropAssignments(e.Tx, row.Scope())
}
