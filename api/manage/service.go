package manage

import (
	"context"

	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
)

// Services is what the handlers need from node/service, by subject. Reads use the node's state as of the last read
// barrier. A write has been applied on this node when it returns.
type Services struct {
	Reads     resource.Reads
	Galleries interface {
		GalleryService
		ImageService
		VersionService
		ChannelService
		RetentionService
		SoftDeleteService
		SignatureService
		BootHintService
	}
	Identity interface {
		LoginService
		PrincipalService
		IssuerService
		FederationService
		TokenService
	}
	Cluster interface {
		ClusterService
		RegionAccessService
		BandwidthService
		Collecting
		StoreAdmin
	}
	Sharing   SharingService
	Mirrors   MirrorService
	Feeds     FeedService
	Hosts     HostService
	Snapshots SnapshotService
	Directory DirectoryService
	Roles     RoleService
	Usage     UsageService
	Activity  ActivityService
}

// ClusterService is what the routes of regions, members and Raft need.
type ClusterService interface {
	Regions(ctx context.Context) ([]v1.Region, error)
	Region(ctx context.Context, name string) (v1.Region, error)
	RemoveRegion(ctx context.Context, name string, lost bool) (v1.RegionRemoved, error)
	DrainRegion(ctx context.Context, name string, in v1.RegionDrainRequest) (v1.RegionDrain, error)

	Members(ctx context.Context) ([]v1.Member, error)
	RemoveMember(ctx context.Context, id string) error
	ForceRemoveMember(ctx context.Context, id string) error
	CreateJoinToken(ctx context.Context, t gallery.JoinToken, ttl string) (gallery.JoinToken, string, error)
	RaftPeers(ctx context.Context) ([]v1.RaftPeer, error)
	TransferLeadership(ctx context.Context) error
	Promote(ctx context.Context, node string) error
}

// TokenService is what the access token routes need.
type TokenService interface {
	Tokens(ctx context.Context) ([]gallery.AccessToken, error)
	CreateToken(ctx context.Context, name, principal, ttl string) (gallery.AccessToken, string, error)
	DeleteToken(ctx context.Context, id string) error
}
