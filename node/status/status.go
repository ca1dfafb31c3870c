// Package status combines the committed state of replicas with the live progress of their transfers.
package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"loggia/api/manage"
	"loggia/api/peer"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/steady"
	"loggia/node/health"
	"loggia/node/member"
	"loggia/node/raftclient"
)

// Metadata is the part of the service whose results the status includes.
type Metadata interface {
	Regions(ctx context.Context) ([]v1.Region, error)
	Members(ctx context.Context) ([]v1.Member, error)
	StoreConditions(ctx context.Context) ([]v1.StoreStatus, error)
	Limits(ctx context.Context) ([]gallery.Limit, error)
}

// Versions looks up a version by its /v1 names. *service.Galleries implements it.
type Versions interface {
	FindMetadata(ctx context.Context, v *state.View, g, i, number string, region gallery.RegionName) (*gallery.ImageVersion, error)
}

// Options is what a Board needs.
type Options struct {
	Self      gallery.NodeID
	Region    gallery.RegionName
	Version   string // of the binary
	State     raftclient.State
	Barrier   resource.Reads
	Metadata  Metadata
	Versions  Versions
	Transfers *Transfers
	Problems  health.Source
	Node      interface{ Ready() error }
	Raft      interface{ Leader() (gallery.NodeID, bool) }
	Roster    member.Roster
	Reader    interface {
		Reads([]gallery.DiskID) []peer.ReplicaReads
	} // *download.Reader
	Serving peer.ServingSource
	Peers   *peer.Client
	Clock   steady.Source

	MakesBackups bool // this node has a destination, which it may not have reported yet
}

// Board implements the service of package api/status. It is safe for concurrent use.
type Board struct{ o Options }

func New(o Options) *Board { return &Board{o: o} }

// Ready returns nil if the node can serve requests, and otherwise the reason.
func (b *Board) Ready() error { return b.o.Node.Ready() }

// Status implements status.Service.
func (b *Board) Status(ctx context.Context, given v1.StatusQuery) (v1.Status, iter.Seq[v1.VersionStatus], error) {
	age, err := b.catchUp(ctx)
	if err != nil {
		return v1.Status{}, nil, err
	}
	v := b.o.State.View()
	q, err := parseQuery(v, given)
	if err != nil {
		return v1.Status{}, nil, err
	}
	out, err := b.cluster(ctx, v, age)
	if err != nil {
		return v1.Status{}, nil, err
	}
	if !q.NoProblems {
		out.Problems = b.o.Problems.Problems()
	}
	versions := b.selectVersions(ctx, v, q, &out)
	return out, versions, nil
}

// cluster returns the status without versions and problems.
func (b *Board) cluster(ctx context.Context, v *state.View, age float64) (out v1.Status, err error) {
	out = v1.Status{Region: string(b.o.Region), Node: string(b.o.Self), Version: b.o.Version, Applied: v.Index(), StateAge: age}
	if c := v.Cluster(); c != nil {
		out.Cluster = string(c.ID)
		out.Tenant = string(c.Tenant)
		out.Subscription = string(c.Subscription)
		out.ClusterVersion = c.Version
		out.MaxClusterVersion = command.CurrentVersion
		for _, n := range v.Nodes("") {
			if b.o.Roster.HeldVersion(n.ID) == c.Version {
				out.VersionHeldBy = append(out.VersionHeldBy, string(n.ID))
			}
		}
		out.NoBackups = !b.o.MakesBackups && noNodeReportsBackups(v)
	}

	out.ClusterTime = b.o.Clock.Now().UTC()
	if l, ok := b.o.Raft.Leader(); ok {
		out.Leader = string(l)
	}

	if out.Regions, err = b.o.Metadata.Regions(ctx); err != nil {
		return out, err
	}
	if out.Members, err = b.o.Metadata.Members(ctx); err != nil {
		return out, err
	}

	limits, err := b.o.Metadata.Limits(ctx)
	for _, l := range limits {
		out.Limits = append(out.Limits, manage.ShowLimit(l))
	}
	return out, err
}

// Version implements status.Service.
func (b *Board) Version(ctx context.Context, g, i, number string) (v1.VersionStatus, error) {
	age, err := b.catchUp(ctx)
	if err != nil {
		return v1.VersionStatus{}, err
	}
	if err := b.o.Barrier.Fresh(ctx, resource.ScopeOf(ctx).Gallery(g)); err != nil {
		return v1.VersionStatus{}, err
	}
	v := b.o.State.View()
	row, err := b.find(ctx, v, g, i, number, age)
	if err != nil {
		return v1.VersionStatus{}, err
	}
	out := b.version(v, row, b.o.Transfers.liveOf(ctx, v, row))
	out.StateAge = age
	return out, nil
}

// catchUp brings the state up to date. If no leader confirms it in time, it returns its age in seconds.
func (b *Board) catchUp(ctx context.Context) (age float64, err error) {
	old, stale, err := b.o.Barrier.Barrier(ctx, "")
	if err != nil || !stale {
		return 0, err
	}
	return max(old, time.Millisecond).Seconds(), nil
}

// find returns a version. If a stale state lacks it, the error is ErrUnavailable, because the version may exist.
func (b *Board) find(ctx context.Context, v *state.View, g, i, number string, age float64) (*gallery.ImageVersion, error) {
	row, err := b.o.Versions.FindMetadata(ctx, v, g, i, number, cmp.Or(resource.CallerOf(ctx).Home, b.o.Region))
	if age > 0 && errors.Is(err, gallery.ErrNotFound) {
		return nil, &gallery.Error{
			Kind:     gallery.ErrUnavailable,
			Resource: g + "/" + i + "/" + number,
			Message:  fmt.Sprintf("not found on this node, which has no leader; its state is %.0f s old", age),
		}
	}
	return row, err
}

// offline reports whether a region has nodes, and all of them are down.
func (b *Board) offline(v *state.View, region gallery.RegionName) bool {
	nodes := v.Nodes(region)
	return len(nodes) > 0 && !slices.ContainsFunc(nodes, func(n *gallery.Node) bool { return !b.o.Roster.Missing(n.ID) })
}

// version describes a version with the live detail of its transfers.
func (b *Board) version(v *state.View, row *gallery.ImageVersion, live map[gallery.ReplicaKey]detail) v1.VersionStatus {
	regions := v.ObservedStatus(row)
	out := v1.VersionStatus{
		Gallery:    string(row.Ref.Gallery),
		Image:      string(row.Ref.Image),
		Name:       row.Ref.Version.String(),
		State:      string(row.Aggregated(regions)),
		Regions:    []v1.RegionStatus{},
		Revocation: resource.Revocation(v.Revocation(row.Ref), ""),
	}

	if q := v.Quarantine(row.Ref); q != nil {
		out.Quarantine = &v1.Violation{Category: q.Category, Details: q.Details, Time: q.Time}
	}
	if i := slices.IndexFunc(row.Imports, func(i gallery.DiskImport) bool { return i.Failed() }); i >= 0 {
		out.Reason = string(row.Imports[i].Reason)
		out.LastError = row.Imports[i].Message
	}
	out.Imports = b.o.Transfers.imports(v, row)
	out.Outage = resource.Outage(row, regions, out.Revocation != nil)

	luns := map[gallery.DiskID]int{}
	for _, d := range row.Disks {
		out.Size += d.SizeBytes
		luns[d.Disk] = d.LUN
	}

	for _, r := range regions {
		rs := v1.RegionStatus{Region: string(r.Region), State: string(r.State), Progress: r.Progress, Replicas: []v1.Replica{}}
		for _, p := range r.Replicas {
			rs.Replicas = append(rs.Replicas, b.o.Transfers.replica(v, p, luns[p.Key.Disk], live))
		}
		rs.Offline = r.State != gallery.ReplicaCompleted && b.offline(v, r.Region)
		failedOtherwise := func(p v1.Replica) bool { return p.State == string(gallery.ReplicaFailed) && !p.Unavailable }
		rs.Unavailable = r.State == gallery.ReplicaFailed && !slices.ContainsFunc(rs.Replicas, failedOtherwise)
		out.Regions = append(out.Regions, rs)
	}
	return out
}
