package azure

import (
	"context"

	"loggia/api/resource"
	"loggia/gallery"
	"loggia/gallery/rbac"
)

// Access checks the permissions of the context's caller. Each route's action is checked before its handler runs, so
// handlers check only the resources that a body names.
type Access interface {
	// Check returns nil when the caller may do action at scope, a canonical id. Its error is a *gallery.Error of the kind
	// gallery.ErrForbidden, which names client, object, action and scope.
	Check(ctx context.Context, action, scope string) error
	// ReachBelow returns the scopes at or below scope at which the caller may do an action.
	ReachBelow(ctx context.Context, action, scope string) rbac.Reach
	// Sees reports whether the subscription exists and the caller belongs to its tenant or has a right anywhere in it.
	Sees(ctx context.Context, sub gallery.SubscriptionID) bool
	// Permissions returns the caller's permissions at a scope, one for each role that it has there.
	Permissions(ctx context.Context, scope string) []rbac.Permission
	// Is reports whether principal, as recorded in an operation, is the caller.
	Is(ctx context.Context, principal string) bool
}

// Services is what the routes need of node/service, by subject. Each resource declares its own part in its own file.
// A missing resource is reported as gallery.ErrNotFound.
type Services struct {
	Reads     resource.Reads
	Galleries interface {
		galleryService
		imageService
		versionService
		softDeleteService
	}
	Resources interface {
		groupService
		lockService
		operationService
	}
	Activity interface {
		activityService
		diagnosticService
	}
	Sharing     sharingService
	Snapshots   snapshotService
	Sources     sourceService
	Encryption  encryptionSetService
	Deployments deploymentService
	Directory   directoryService
	Roles       roleService
	Usage       usageService
}
