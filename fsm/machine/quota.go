package machine

import (
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/feature"
)

// checkQuota refuses a command that would create one resource too many. Updates are never refused. Bounds within a single
// resource, such as the secrets of a principal, belong to its handler.
func checkQuota(e *entry, c command.Command) error {
	switch c := c.(type) {
	case *command.GalleryPut:
		g := &c.Gallery
		if e.knows(feature.Tenancy) && e.Gallery(g.Ref) == nil {
			return e.regionalQuota(gallery.QuotaGalleries, g.Ref.Subscription, g.Location, g.Ref.String(), "galleries")
		}
	case *command.ImagePut:
		return e.definitionQuota(c.Image.Ref, c.Image.Location)
	case *command.VersionPut:
		return e.versionQuota(c.Version.Ref, c.Version.Location)
	case *command.SnapshotPut:
		if ref := c.Snapshot.Ref; e.Snapshot(ref) == nil && e.SnapshotsIn(ref.GroupRef) >= gallery.MaxSnapshots {
			return fail(gallery.ErrQuota, ref.String(), "a resource group holds at most %d snapshots", gallery.MaxSnapshots)
		}
	case *command.GroupPut:
		if ref := c.Group.Ref; e.Group(ref) == nil && len(e.Groups(ref.Subscription)) >= gallery.MaxResourceGroups {
			return fail(gallery.ErrQuota, ref.String(), "a subscription holds at most %d resource groups", gallery.MaxResourceGroups)
		}
	case *command.RolePut:
		if e.Role(c.Role.ID) == nil && len(e.Roles(c.Role.Tenant)) >= gallery.MaxRoles {
			return fail(gallery.ErrQuota, string(c.Role.ID), "a tenant can have at most %d custom roles", gallery.MaxRoles)
		}
	case *command.AssignmentPut:
		return e.assignmentQuota(&c.Assignment)
	case *command.IssuerPut:
		if e.Issuer(c.Issuer.ID) == nil && len(e.Issuers()) >= gallery.MaxIssuers {
			return fail(gallery.ErrQuota, string(c.Issuer.ID), "at most %d issuers", gallery.MaxIssuers)
		}
	case *command.SigningKeyPut:
		if e.SigningKey(c.Key.ID) == nil && len(e.SigningKeys()) >= gallery.MaxSigningKeys {
			return fail(gallery.ErrQuota, c.Key.ID, "at most %d signing keys", gallery.MaxSigningKeys)
		}
	case *command.LimitPut:
		if e.Limit(c.Limit.Key) == nil && len(e.Limits()) >= gallery.MaxLimits {
			return fail(gallery.ErrLimit, c.Limit.Key.String(), "a cluster has at most %d limits", gallery.MaxLimits)
		}
	case *command.DistancePut:
		if e.Distance(c.Distance.Pair) == nil && len(e.Distances()) >= gallery.MaxDistances {
			return fail(gallery.ErrLimit, c.Distance.Pair.String(), "a cluster has at most %d distances", gallery.MaxDistances)
		}
	}
	return nil
}

func (e *entry) definitionQuota(ref gallery.ImageRef, home gallery.RegionName) error {
	g := e.Gallery(ref.GalleryRef)
	if !e.knows(feature.Tenancy) || g == nil || e.Image(ref) != nil {
		return nil
	}
	ref.GalleryRef = g.Ref // the stored spelling
	return e.regionalQuota(gallery.QuotaDefinitions, ref.Subscription, home, ref.String(), "definitions")
}

// isNewVersion reports whether a write would add to the counts. From cluster version 11 on, a soft-deleted version is counted already.
func (e *entry) isNewVersion(ref gallery.VersionRef) bool {
	return e.Version(ref) == nil && (!e.knows(feature.WiderQuotas) || e.DeletedVersion(ref) == nil)
}

func (e *entry) versionQuota(ref gallery.VersionRef, home gallery.RegionName) error {
	if !e.knows(feature.Tenancy) || !e.isNewVersion(ref) {
		return nil
	}
	if ref.Kind == gallery.ArtifactApplication {
		live := len(e.Versions(ref.ImageRef))
		if live >= gallery.MaxAppVersions {
			return fail(gallery.ErrQuota, ref.String(), "an application has at most %d versions", gallery.MaxAppVersions)
		}
		if e.knows(feature.WiderQuotas) && live+len(e.DeletedVersionsOfImage(ref.ImageRef)) >= gallery.MaxAppVersions {
			return fail(gallery.ErrQuota, ref.String(),
				"an application has at most %d versions, including soft-deleted ones; purge some", gallery.MaxAppVersions)
		}
	}
	return e.regionalQuota(gallery.QuotaVersions, ref.Subscription, home, ref.String(), "versions")
}

func (e *entry) assignmentQuota(a *gallery.RoleAssignment) error {
	if e.Assignment(a.Scope, a.ID) != nil || e.AssignmentOf(a.Principal, a.Role, a.Scope) != nil {
		return nil // an update, or a duplicate that the handler reports as such
	}
	scope := gallery.RootScope
	if sub, ok := subscriptionOf(a.Scope); ok {
		scope = sub.Scope()
	}
	if len(e.AssignmentsUnder(scope)) >= gallery.MaxAssignments {
		return fail(gallery.ErrQuota, string(a.ID), "at most %d role assignments in %s", gallery.MaxAssignments, scope)
	}
	return nil
}
