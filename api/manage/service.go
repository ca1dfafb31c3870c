package manage

import (
	"context"
	"time"

	"loggia/api/v1"
	"loggia/gallery"
)

// Service is what the handlers ask of the node. Reads answer from the node's state as Settle left
// it; writes have taken effect on this node's state when they return.
type Service interface {
	// Settle brings the node's state up to date as the consistency (strong, default or stale)
	// asks, and says how old it may be otherwise.
	Settle(ctx context.Context, consistency string) (age time.Duration, stale bool, err error)
	// Fresh fails if the local state is older than the gallery allows for reads.
	Fresh(gallery.GalleryRef) error

	GalleryService
	ImageService
	VersionService
	SnapshotService
	UsageService
	RetentionService
	SoftDeleteService
	ActivityService
	ClusterService
	Identity
	Steering
	Collecting
	StoreAdmin
	TokenService
	SharingService
}

// ClusterService is what the routes of regions, members and Raft need.
type ClusterService interface {
	Regions(ctx context.Context) ([]v1.Region, error)
	Region(ctx context.Context, name string) (v1.Region, error)
	RemoveRegion(ctx context.Context, name string, lost bool) ([]string, error)

	Members(ctx context.Context) ([]v1.Member, error)
	RemoveMember(ctx context.Context, id string) error
	CreateJoinToken(ctx context.Context, r v1.JoinTokenRequest) (v1.JoinToken, error)
	RaftPeers(ctx context.Context) ([]v1.RaftPeer, error)
	TransferLeadership(ctx context.Context) error
	Promote(ctx context.Context, node string) error
}

// TokenService is what the access token routes need.
type TokenService interface {
	Tokens(ctx context.Context) ([]gallery.AccessToken, error)
	CreateToken(ctx context.Context, r v1.TokenRequest) (v1.Token, error)
	DeleteToken(ctx context.Context, id string) error
}
