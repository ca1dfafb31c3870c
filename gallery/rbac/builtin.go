package rbac

import (
	"loggia/internal/feature"
)

// The IDs of the built-in roles. They match Azure's, so that existing scripts work unchanged.
const (
	Owner                   = "8e3af657-a8ff-443c-a75c-2fe8c4bcb635"
	Contributor             = "b24988ac-6180-42a0-ab88-20f7382dd24c"
	Reader                  = "acdd72a7-3385-48ef-bd42-f606fba81ae7"
	UserAccessAdministrator = "18d7d88d-d35e-4fb5-a5c3-7773c20a72d9"
	GallerySharingAdmin     = "1ef6a3be-d0ac-425d-8c01-acb62866290b"
	GalleryPublisher        = "85a2d0d9-2eba-4c9c-b355-11c2cc0788ab"
	GalleryImageReader      = "cf7c76d2-98a3-4358-a134-615aa78bf44d"
)

// builtIns are the predefined roles. The operator is Owner at the root scope. The roles include actions of services
// that Loggia lacks, so that they match Azure's documentation.
var builtIns = []Role{
	{
		ID:          Owner,
		Name:        "Owner",
		Description: "Full access, including assigning roles.",
		Permissions: []Permission{{Actions: []string{"*"}}},
	},
	{
		ID:          Contributor,
		Name:        "Contributor",
		Description: "Full access, except assigning roles and sharing galleries.",
		Permissions: []Permission{{
			Actions: []string{"*"},
			NotActions: []string{
				"Microsoft.Authorization/*/Delete",
				"Microsoft.Authorization/*/Write",
				"Microsoft.Authorization/elevateAccess/Action",
				"Microsoft.Blueprint/blueprintAssignments/write",
				"Microsoft.Blueprint/blueprintAssignments/delete",
				"Microsoft.Compute/galleries/share/action",
				"Microsoft.Purview/consents/write",
				"Microsoft.Purview/consents/delete",
				"Microsoft.Resources/deploymentStacks/manageDenySetting/action",
				"Microsoft.Subscription/cancel/action",
				"Microsoft.Subscription/enable/action",
				// Added by Loggia: creating secrets, tokens or nodes would allow impersonating anyone.
				"Loggia.Identity/*/write",
				"Loggia.Identity/*/delete",
				"Loggia.Identity/*/action",
				"Loggia.Cluster/joinTokens/*",
				"Loggia.Cluster/backups/*",
			},
		}},
	},
	{
		ID:          Reader,
		Name:        "Reader",
		Description: "Read-only access to all resources.",
		Permissions: []Permission{{Actions: []string{"*/read"}}},
	},
	{
		ID:          UserAccessAdministrator,
		Name:        "User Access Administrator",
		Description: "Reads all resources and manages access to them.",
		Permissions: []Permission{{Actions: []string{"*/read", "Microsoft.Authorization/*", "Microsoft.Support/*"}}},
	},
	{
		ID:          GallerySharingAdmin,
		Name:        "Compute Gallery Sharing Admin",
		Description: "Shares galleries with subscriptions, tenants or the public. Grants no read access.",
		Permissions: []Permission{{Actions: []string{"Microsoft.Compute/galleries/share/action"}}},
	},
	{
		ID:          GalleryPublisher,
		Name:        "Compute Gallery Artifacts Publisher",
		Description: "Creates and updates galleries and their contents. Cannot share them.",
		Permissions: []Permission{{
			Actions: []string{
				"Microsoft.Compute/galleries/*",
				"Microsoft.Compute/locations/capsOperations/read",
				"Microsoft.Compute/locations/communityGalleries/*",
				"Microsoft.Compute/locations/sharedGalleries/*",
				"Microsoft.Compute/images/*",
				"Microsoft.Compute/virtualMachines/write",
				"Microsoft.Compute/disks/write",
				"Microsoft.Authorization/*/read",
				"Microsoft.Insights/alertRules/*",
				"Microsoft.Resources/deployments/*",
				"Microsoft.Resources/subscriptions/resourceGroups/read",
			},
			NotActions: []string{"Microsoft.Compute/galleries/share/action"},
		}},
	},
	{
		ID:          GalleryImageReader,
		Name:        "Compute Gallery Image Reader",
		Description: "Reads image definitions and their versions.",
		Permissions: []Permission{{Actions: []string{
			"Microsoft.Compute/galleries/images/read",
			"Microsoft.Compute/galleries/images/versions/read",
		}}},
	},
	imagePublisher,
	channelPromoter,
}

// atRoot makes a role assignable at every scope.
var atRoot = []string{Root}

// BuiltIns returns the built-in roles in a fixed order. Their slices are shared and must not be modified.
func BuiltIns() []Role {
	all := make([]Role, len(builtIns))
	for i, r := range builtIns {
		r.AssignableScopes = atRoot
		all[i] = r
	}
	return all
}

// BuiltInByID returns the built-in role with the given ID. Its slices are shared and must not be modified.
func BuiltInByID(id string) (Role, bool) {
	return builtIn(func(r *Role) bool { return equalFold(r.ID, id) })
}

// BuiltInByName returns the built-in role with the given name. Its slices are shared and must not be modified.
func BuiltInByName(name string) (Role, bool) {
	return builtIn(func(r *Role) bool { return equalFold(r.Name, name) })
}

func builtIn(is func(*Role) bool) (Role, bool) {
	for i := range builtIns {
		if is(&builtIns[i]) {
			r := builtIns[i]
			r.AssignableScopes = atRoot
			return r, true
		}
	}
	return Role{}, false
}

// The IDs of the built-in roles that Azure lacks. A custom role of an earlier release can have the same name as one of
// them, and keeps it.
const (
	ImagePublisher  = "5f0c6a5e-7b1d-4c39-9a48-6d2e1b7c90a4"
	ChannelPromoter = "c41d7e28-93b6-4f05-8a7c-2e90d5b361f8"
)

// BuiltInSince returns the cluster version that added a built-in role. It returns 0 for Azure's roles and unknown IDs.
func BuiltInSince(id string) uint32 {
	switch id {
	case ImagePublisher:
		return feature.ImagePublisher
	case ChannelPromoter:
		return feature.ChannelRoles
	}
	return 0
}

// ActionCreateVersion allows adding an image version without the right to change one. Only a role that names it
// grants it: a wildcard would give it to existing roles that exclude the write action.
const ActionCreateVersion = "Microsoft.Compute/galleries/images/versions/create/action"

var imagePublisher = Role{
	ID:          ImagePublisher,
	Name:        "Image Publisher",
	Description: "Adds and signs versions of existing images. Cannot change, delete or purge them.",
	Permissions: []Permission{{Actions: []string{
		ActionCreateVersion,
		"Microsoft.Compute/galleries/images/versions/signatures/write",
		"Microsoft.Compute/galleries/read",
		"Microsoft.Compute/galleries/images/read",
		"Microsoft.Compute/galleries/images/versions/read",
		"Microsoft.Compute/diskEncryptionSets/read",
		"Microsoft.Compute/snapshots/read", // this and the next two are sources of versions
		"Microsoft.Compute/disks/read",
		"Microsoft.Compute/images/read",
		"Microsoft.Resources/subscriptions/resourceGroups/read",
	}}},
}

var channelPromoter = Role{
	ID:          ChannelPromoter,
	Name:        "Channel Promoter",
	Description: "Reads, sets, rolls out and rolls back channels. Cannot delete them or change what they require.",
	Permissions: []Permission{{Actions: []string{
		"Microsoft.Compute/galleries/images/channels/write",
		"Microsoft.Compute/galleries/applications/channels/write",
		"Microsoft.Compute/galleries/read",
		"Microsoft.Compute/galleries/images/read",
		"Microsoft.Compute/galleries/images/versions/read", // also covers reading a channel
		"Microsoft.Compute/galleries/applications/read",
		"Microsoft.Compute/galleries/applications/versions/read",
	}}},
}
