package rbac

import "loggia/internal/feature"

// ImagePublisher is the id of a built-in role that Azure lacks. It exists from cluster version ImagePublisherSince.
// A custom role of an earlier release can have the same name, and keeps it.
const (
	ImagePublisher      = "5f0c6a5e-7b1d-4c39-9a48-6d2e1b7c90a4"
	ImagePublisherSince = feature.ImagePublisher
)

// ActionCreateVersion allows adding an image version without the right to change one. Only a role that names it
// grants it: a wildcard would give it to existing roles that exclude the write action.
const ActionCreateVersion = "Microsoft.Compute/galleries/images/versions/create/action"

var imagePublisher = Role{
	ID: ImagePublisher, Name: "Image Publisher",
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
