package command

import (
	"cmp"

	"loggia/gallery"
)

// Resources in subscriptions.

func (c *SubscriptionPut) Action(Resolver) Action {
	return subscriptionTarget(c.Subscription.ID).write()
}

func (c *SubscriptionDelete) Action(Resolver) Action { return subscriptionTarget(c.ID).delete() }

func (c *GroupPut) Action(Resolver) Action { return groupTarget(c.Group.Ref).write() }

func (c *GroupDelete) Action(Resolver) Action { return groupTarget(c.Ref).delete() }

func (c *GalleryPut) Action(r Resolver) Action {
	return galleryTarget(r, c.Gallery.Ref, c.Gallery.ResourceGroup).write()
}

func (c *GalleryDelete) Action(r Resolver) Action {
	return galleryTarget(r, c.Ref, gallery.DefaultGroup).delete()
}

func (c *ImagePut) Action(r Resolver) Action { return imageTarget(r, c.Image.Ref).write() }

func (c *ImageDelete) Action(r Resolver) Action { return imageTarget(r, c.Ref).delete() }

func (c *VersionPut) Action(r Resolver) Action { return versionTarget(r, c.Version.Ref).write() }

func (c *VersionDelete) Action(r Resolver) Action { return versionTarget(r, c.Ref).delete() }

func (c *TransferPause) Action(r Resolver) Action { return versionTarget(r, c.Version).action("pause") }

func (c *TransferResume) Action(r Resolver) Action {
	return versionTarget(r, c.Version).action("resume")
}

func (c *SnapshotPut) Action(Resolver) Action { return snapshotTarget(c.Snapshot.Ref).write() }

func (c *SnapshotDelete) Action(Resolver) Action { return snapshotTarget(c.Ref).delete() }

func (c *SnapshotGrant) Action(Resolver) Action {
	return snapshotTarget(c.Ref).action("beginGetAccess")
}

func (c *SnapshotRevoke) Action(Resolver) Action { return snapshotTarget(c.Ref).action("endGetAccess") }

// Identity and access control.

func (c *RolePut) Action(Resolver) Action { return roleTarget(c.Role.ID).write() }

func (c *RoleDelete) Action(Resolver) Action { return roleTarget(c.ID).delete() }

func (c *AssignmentPut) Action(Resolver) Action {
	return assignmentTarget(c.Assignment.Scope, c.Assignment.ID).write()
}

func (c *AssignmentDelete) Action(Resolver) Action { return assignmentTarget(c.Scope, c.ID).delete() }

func (c *TenantPut) Action(Resolver) Action { return identityTarget("tenants", c.Tenant.ID).write() }

func (c *PrincipalPut) Action(Resolver) Action {
	return identityTarget("principals", c.Principal.ID).write()
}

func (c *PrincipalDelete) Action(Resolver) Action { return identityTarget("principals", c.ID).delete() }

func (c *PrincipalSetDisabled) Action(Resolver) Action {
	return identityTarget("principals", c.ID).write()
}

func (c *PrincipalSetMember) Action(Resolver) Action {
	return identityTarget("principals", c.ID).action("setMembership")
}

func (c *PrincipalAddSecret) Action(Resolver) Action {
	return identityTarget("principals", c.ID).action("addSecret")
}

func (c *PrincipalRemoveSecret) Action(Resolver) Action {
	return identityTarget("principals", c.ID).action("removeSecret")
}

func (c *ACLBootstrap) Action(Resolver) Action {
	return identityTarget("principals", c.Principal.ID).action("bootstrap")
}

func (c *IssuerPut) Action(Resolver) Action { return identityTarget("issuers", c.Issuer.ID).write() }

func (c *IssuerDelete) Action(Resolver) Action { return identityTarget("issuers", c.ID).delete() }

func (c *SigningKeyPut) Action(Resolver) Action { return identityTarget("keys", c.Key.ID).write() }

func (c *SigningKeyDelete) Action(Resolver) Action { return identityTarget("keys", c.ID).delete() }

func (c *AccessTokenPut) Action(Resolver) Action { return identityTarget("tokens", c.Token.ID).write() }

func (c *AccessTokenDelete) Action(Resolver) Action { return identityTarget("tokens", c.ID).delete() }

// Cluster administration.

func (c *JoinTokenPut) Action(Resolver) Action {
	return clusterTarget("joinTokens", c.Token.ID).write()
}

func (c *JoinTokenDelete) Action(Resolver) Action { return clusterTarget("joinTokens", c.ID).delete() }

func (c *NodeJoin) Action(Resolver) Action { return clusterTarget("members", c.Node.ID).action("join") }

func (c *NodeUpdate) Action(Resolver) Action { return clusterTarget("members", c.Node.ID).write() }

func (c *NodeRemove) Action(Resolver) Action { return clusterTarget("members", c.ID).delete() }

func (c *RegionPut) Action(Resolver) Action { return clusterTarget("regions", c.Region.Name).write() }

func (c *RegionRemove) Action(Resolver) Action { return clusterTarget("regions", c.Region).delete() }

func (c *StoreRemove) Action(Resolver) Action { return clusterTarget("stores", c.ID).delete() }

func (c *LimitPut) Action(Resolver) Action {
	return clusterTarget("limits", c.Limit.Key.String()).write()
}

func (c *LimitRemove) Action(Resolver) Action {
	return clusterTarget("limits", c.Key.String()).delete()
}

func (c *DistancePut) Action(Resolver) Action {
	return clusterTarget("distances", c.Distance.Pair.String()).write()
}

func (c *DistanceRemove) Action(Resolver) Action {
	return clusterTarget("distances", c.Pair.String()).delete()
}

func (c *RepositoryAsk) Action(Resolver) Action {
	return clusterTarget("collections", cmp.Or(c.Region, "all")).write()
}

func (c *ClusterSetCollection) Action(Resolver) Action {
	return clusterTarget("collections", "all").action("switch")
}
