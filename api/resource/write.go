// Package resource holds the types that the API packages exchange with the service layer (node/service).
package resource

import "loggia/gallery"

// Condition makes a write depend on the stored resource. The zero value is always met.
type Condition struct {
	ETag   uint64 // the resource has this etag; 0 for any
	Exists bool
	Absent bool
}

// Check tests the condition against the etag of the named resource, which is 0 if it does not exist.
func (c Condition) Check(name string, etag uint64) error {
	var message string
	switch {
	case c.Absent && etag != 0:
		message = "it already exists"
	case (c.Exists || c.ETag != 0) && etag == 0:
		message = "it does not exist"
	case c.ETag != 0 && c.ETag != etag:
		message = "its etag has changed; read it again and repeat the change"
	default:
		return nil
	}
	return &gallery.Error{Kind: gallery.ErrPrecondition, Resource: name, Message: message}
}

// Write holds the options of an update or delete.
type Write struct {
	If Condition
	// Group is the resource group of the gallery that is written, or that contains the written resource. If it is
	// empty, an existing gallery may be in any resource group and a new one is created in the default group.
	Group gallery.GroupName
	// MustExist makes an update of a missing resource fail with ErrNotFound instead of creating it.
	MustExist bool
	// Operation requests an ARM operation for the write. An update fills in its Kind and Location.
	Operation *gallery.OperationStart
	// DryRun validates the command and commits nothing. Rules that are enforced only when the state machine applies the
	// command, such as quotas, are not checked.
	DryRun bool
	// AllowRemoval lets this one update of a version drop completed replicas.
	AllowRemoval bool
	// DisksFromSource states that all new disk ids come from a Source, so the caller's right to use them has been
	// checked already.
	DisksFromSource bool
	// Restore applies the update of a version to the soft-deleted one of that name, if there is one, and restores it.
	Restore bool
	// UseDefaults completes a new version from its image's defaults.
	UseDefaults bool
	// Inherit, with UseDefaults, takes the regions and the encryption set that are still open from the image's other versions.
	Inherit bool
	// MaybeCreateOnly says that the caller may have only the right to add versions. If the write turns out to change or
	// restore an existing version, the service also checks the right to write that version.
	MaybeCreateOnly bool
	// Revoked, if set, creates the version as revoked, with this text as the reason. The write fails if the version
	// exists already and is not revoked.
	Revoked string
	// Replaces, if set, is the etag of a failed import. The write creates a version in its place, which keeps the
	// settings that the change leaves empty.
	Replaces string
	// Purge makes the deletion of a version permanent, also under soft delete.
	Purge bool
	// OnlyEmpty makes the deletion of a resource group fail if the group contains a resource.
	OnlyEmpty bool
}

// Change edits a private copy of a resource. A resource that does not exist yet has ETag 0.
// It runs again if a concurrent write wins, and must not write anything itself.
type Change[T any] func(*T) error

// StoredTarget returns the profile's entry for a region, without defaults, or a blank entry for a new region. A Change
// that rebuilds the list of target regions starts each entry from this result, to preserve the fields that the Change
// does not know.
func StoredTarget(p *gallery.PublishingProfile, region gallery.RegionName) gallery.TargetRegion {
	for _, t := range p.TargetRegions {
		if t.Region == gallery.NormalizeRegion(string(region)) {
			return t
		}
	}
	return gallery.TargetRegion{Region: region}
}
