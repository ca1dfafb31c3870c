package machine

import (
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// checkQuota refuses a command that would create one resource too many. Updates are never refused. Bounds within a single
// resource, such as the secrets of a principal, belong to its handler.
func checkQuota(view *state.View, c command.UserCommand) error {
	switch c := c.(type) {
	case *command.GalleryPut:
		g := &c.Gallery
		if knows(view, feature.Tenancy) && view.Gallery(g.Ref) == nil {
			return checkRegionalQuota(view, gallery.QuotaGalleries, g.Ref.Subscription, g.Location, g.Ref.String(), "galleries")
		}
	case *command.ImagePut:
		return checkDefinitionQuota(view, c.Image.Ref, c.Image.Location)
	case *command.VersionPut:
		return checkVersionQuota(view, c.Version.Ref, c.Version.Location)
	case *command.SnapshotPut:
		if ref := c.Snapshot.Ref; view.Snapshot(ref) == nil && view.SnapshotsIn(ref.GroupRef) >= gallery.MaxSnapshots {
			return fail(gallery.ErrQuota, ref.String(), "a resource group holds at most %d snapshots", gallery.MaxSnapshots)
		}
	case *command.GroupPut:
		if ref := c.Group.Ref; view.Group(ref) == nil && len(view.Groups(ref.Subscription)) >= gallery.MaxResourceGroups {
			return fail(gallery.ErrQuota, ref.String(), "a subscription holds at most %d resource groups", gallery.MaxResourceGroups)
		}
	case *command.RolePut:
		if view.Role(c.Role.ID) == nil && len(view.Roles(c.Role.Tenant)) >= gallery.MaxRoles {
			return fail(gallery.ErrQuota, string(c.Role.ID), "a tenant can have at most %d custom roles", gallery.MaxRoles)
		}
	case *command.AssignmentPut:
		return checkAssignmentQuota(view, &c.Assignment)
	case *command.IssuerPut:
		if view.Issuer(c.Issuer.ID) == nil && len(view.Issuers()) >= gallery.MaxIssuers {
			return fail(gallery.ErrQuota, string(c.Issuer.ID), "at most %d issuers", gallery.MaxIssuers)
		}
	case *command.SigningKeyPut:
		if view.SigningKey(c.Key.ID) == nil && len(view.SigningKeys()) >= gallery.MaxSigningKeys {
			return fail(gallery.ErrQuota, c.Key.ID, "at most %d signing keys", gallery.MaxSigningKeys)
		}
	case *command.LimitPut:
		if view.Limit(c.Limit.Key) == nil && len(view.Limits()) >= gallery.MaxLimits {
			return fail(gallery.ErrLimit, c.Limit.Key.String(), "a cluster has at most %d limits", gallery.MaxLimits)
		}
	case *command.DistancePut:
		if view.Distance(c.Distance.Pair) == nil && len(view.Distances()) >= gallery.MaxDistances {
			return fail(gallery.ErrLimit, c.Distance.Pair.String(), "a cluster has at most %d distances", gallery.MaxDistances)
		}
	}
	return nil
}

func checkDefinitionQuota(view *state.View, ref gallery.ImageRef, home gallery.RegionName) error {
	g := view.Gallery(ref.GalleryRef)
	if !knows(view, feature.Tenancy) || g == nil || view.Image(ref) != nil {
		return nil
	}
	ref.GalleryRef = g.Ref // the stored spelling
	return checkRegionalQuota(view, gallery.QuotaDefinitions, ref.Subscription, home, ref.String(), "definitions")
}

// isNewVersion reports whether a write would add to the counts. From cluster version 11 on, a soft-deleted version is counted already.
func isNewVersion(view *state.View, ref gallery.VersionRef) bool {
	return view.Version(ref) == nil && (!knows(view, feature.WiderQuotas) || view.DeletedVersion(ref) == nil)
}

func checkVersionQuota(view *state.View, ref gallery.VersionRef, home gallery.RegionName) error {
	if !knows(view, feature.Tenancy) || !isNewVersion(view, ref) {
		return nil
	}
	if ref.Kind == gallery.ArtifactApplication {
		live := len(view.Versions(ref.ImageRef))
		if live >= gallery.MaxAppVersions {
			return fail(gallery.ErrQuota, ref.String(), "an application has at most %d versions", gallery.MaxAppVersions)
		}
		if knows(view, feature.WiderQuotas) && live+len(view.DeletedVersionsOfImage(ref.ImageRef)) >= gallery.MaxAppVersions {
			return fail(gallery.ErrQuota, ref.String(),
				"an application has at most %d versions, including soft-deleted ones; purge some", gallery.MaxAppVersions)
		}
	}
	return checkRegionalQuota(view, gallery.QuotaVersions, ref.Subscription, home, ref.String(), "versions")
}

func checkAssignmentQuota(view *state.View, a *gallery.RoleAssignment) error {
	if view.Assignment(a.Scope, a.ID) != nil || view.AssignmentOf(a.Principal, a.Role, a.Scope) != nil {
		return nil // an update, or a duplicate that the handler reports as such
	}
	scope := gallery.RootScope
	if sub, ok := subscriptionOf(a.Scope); ok {
		scope = sub.Scope()
	}
	if len(view.AssignmentsUnder(scope)) >= gallery.MaxAssignments {
		return fail(gallery.ErrQuota, string(a.ID), "at most %d role assignments in %s", gallery.MaxAssignments, scope)
	}
	return nil
}
