// Package manage serves the /v1 routes that manage resources, identities and the cluster.
package manage

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"strconv"
	"strings"

	"loggia/api/resource"
	"loggia/api/respond"
	"loggia/api/v1"
	"loggia/gallery"
)

// Options connects a Handler to the node.
type Options struct {
	Services Services
	Keys     KeyService
	Backup   BackupService
	Scrub    ScrubService
	Files    FileIngester
	API      http.Handler // serves the /v1 requests of authenticated callers
	Origin   respond.Origin
	Log      *slog.Logger
}

// Handler has one method for each /v1 route that manages resources or the cluster. node/apitable lists them.
type Handler struct {
	s Services
	o Options
}

func New(o Options) *Handler { return &Handler{s: o.Services, o: o} }

// condition reads If-Match and If-None-Match (RFC 9110, section 13).
func condition(r *http.Request) (resource.Condition, error) {
	c := resource.Condition{Exists: r.Header.Get("If-Match") == "*"}
	if v := r.Header.Get("If-Match"); v != "" && v != "*" {
		n, err := strconv.ParseUint(strings.Trim(v, `"`), 10, 64)
		if err != nil || n == 0 {
			// An etag that this cluster cannot have issued matches nothing.
			return c, &gallery.Error{
				Kind:    gallery.ErrPrecondition,
				Field:   "If-Match",
				Message: fmt.Sprintf("%s does not match the resource's etag; read it again and retry", v),
			}
		}
		c.ETag = n
	}
	switch v := r.Header.Get("If-None-Match"); v {
	case "":
	case "*":
		c.Absent = true
	default:
		return c, &gallery.Error{Kind: gallery.ErrInvalid, Field: "If-None-Match", Message: "only * is supported"}
	}
	return c, nil
}

// onlyNew reads If-None-Match for a resource that has no etag.
func onlyNew(r *http.Request) resource.Condition {
	return resource.Condition{Absent: r.Header.Get("If-None-Match") == "*"}
}

func list[T any](v []T) v1.List[T] {
	if v == nil {
		v = []T{}
	}
	return v1.List[T]{Value: v}
}

func etag(n uint64) string { return strconv.FormatUint(n, 10) }

// Services holds the interfaces that the handlers need from node/service, grouped by subject. Reads use the node's
// state as of the last read barrier. A write has been applied on this node when it returns.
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
		TakeoverWrites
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
		SiteService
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
	Takeover  TakeoverService
	Adoption  AdoptionService
	Meter     StoreMeter // nil without a data path
}

// ClusterService is what the routes of regions, members and Raft need.
type ClusterService interface {
	Regions(ctx context.Context) ([]v1.Region, error)
	Region(ctx context.Context, name string) (v1.Region, error)
	RemoveRegion(ctx context.Context, name string, lost bool) (v1.RegionRemoved, error)
	ReadBackRegion(ctx context.Context, name string) (v1.RegionReadBack, error)
	DrainRegion(ctx context.Context, name string, in v1.RegionDrainRequest) (v1.RegionDrain, error)

	Members(ctx context.Context) ([]v1.Member, error)
	RemoveMember(ctx context.Context, id string) error
	ForceRemoveMember(ctx context.Context, id string) error
	CreateJoinToken(ctx context.Context, t gallery.JoinToken, ttl string) (v1.JoinToken, error)
	JoinTokens(ctx context.Context) ([]v1.JoinToken, error)
	RevokeJoinToken(ctx context.Context, id gallery.TokenID) error
	RaftPeers(ctx context.Context) ([]v1.RaftPeer, error)
	TransferLeadership(ctx context.Context, from, target string) error
	Promote(ctx context.Context, node string) error
}

// TokenService is what the access token routes need.
type TokenService interface {
	Tokens(ctx context.Context) ([]resource.Token, error)
	CreateToken(ctx context.Context, name, principal, ttl string) (gallery.AccessToken, string, error)
	DeleteToken(ctx context.Context, id string) error
	TokenDependents(ctx context.Context, id gallery.TokenID) (v1.TokenDependents, error)
	NodeTokens(ctx context.Context, node, region string) ([]v1.NodeToken, error)
}
