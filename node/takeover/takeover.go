// Package takeover serves the requests of a takeover that need the stores of several nodes.
package takeover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"loggia/api/resource"
	v1 "loggia/api/v1"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/node/controller/schedule"
	"loggia/node/raftclient"
)

// askTimeout limits one poll of another node, which responds within a few seconds.
const askTimeout = 20 * time.Second

// Uploads checks the caller's right to upload. *upload.Uploads implements it.
type Uploads interface {
	Destination(context.Context, v1.UploadRequest) (target string, _ gallery.Domain, _ error)
}

// Local adopts disks in this node's stores. *scrub.DiskAdopter implements it.
type Local interface {
	AdoptDisk(context.Context, resource.StoredDisk) (v1.DiskAdoption, error)
}

// Peers adopts disks in the stores of other nodes. *peer.Client implements it.
type Peers interface {
	AdoptDisk(context.Context, gallery.NodeID, resource.StoredDisk) (v1.DiskAdoption, error)
}

// Disks chooses the store in which a later version's disk is adopted. It keeps no state, so any node can serve each poll.
type Disks struct {
	Self    gallery.NodeID
	State   raftclient.State
	Reads   raftclient.ReadBarrier
	Reports raftclient.Reporter
	Nodes   schedule.Roster
	Uploads Uploads
	Local   Local
	Peers   Peers
}

// AdoptDisk starts or polls the adoption of a disk. It fails with ErrConflict if none of the stores can supply the disk.
func (d *Disks) AdoptDisk(ctx context.Context, r v1.AdoptDiskRequest) (out v1.DiskAdoption, _ error) {
	if _, _, err := d.Reads.Barrier(ctx, raftclient.Strong); err != nil {
		return out, err
	}
	disk, err := d.parse(ctx, r)
	if err != nil {
		return out, err
	}
	v := d.State.View()
	stores := slices.DeleteFunc(v.Stores(""), func(s *gallery.Store) bool {
		return !slices.Contains(r.Stores, string(s.ID)) || !s.Readable() || !slices.ContainsFunc(s.Nodes, d.isRunning)
	})

	// Every store needs its index first, because replication would otherwise write the disk there again.
	for _, s := range stores {
		pending, err := d.awaitsIndex(ctx, v, repositoryIn(s, disk.Repository.Domain))
		if err != nil {
			return out, err
		}
		if pending {
			out.Waiting = "rebuilding the index of store " + s.Path()
		}
	}
	if out.Waiting != "" {
		return out, nil
	}

	if home := slices.IndexFunc(stores, func(s *gallery.Store) bool { return s.Region == disk.Home }); home > 0 {
		stores[0], stores[home] = stores[home], stores[0]
	}
	var first error
	for _, s := range stores {
		disk.Repository = repositoryIn(s, disk.Repository.Domain)
		disk.Upload = gallery.UploadID(uuid.NewSHA1(uuid.NameSpaceOID, []byte(r.Upload.ID+string(s.ID))).String())
		out, err = d.adoptIn(ctx, s, disk)
		if err == nil || ctx.Err() != nil {
			return out, err
		}
		first = cmp.Or(first, fmt.Errorf("store %s: %w", s.Path(), err))
	}
	first = cmp.Or(first, errors.New("no store that has held it is in service"))
	return out, &gallery.Error{Kind: gallery.ErrConflict, Message: gallery.ErrorText(first.Error())}
}

func (d *Disks) parse(ctx context.Context, r v1.AdoptDiskRequest) (disk resource.StoredDisk, err error) {
	invalid := func(field, rule string) error {
		return &gallery.Error{Kind: gallery.ErrInvalid, Field: field, Message: rule}
	}
	switch {
	case d.State.View().Cluster().Recovered.IsZero():
		return disk, &gallery.Error{Kind: gallery.ErrNotAllowed, Message: "the cluster has not been recovered; upload the disk instead"}
	case !gallery.ValidID(r.Upload.ID):
		return disk, invalid("upload.id", "must be a UUID in lower case")
	case r.Upload.Target == "" || r.Upload.Location == "" || len(r.Upload.Base) > 0:
		return disk, invalid("upload", "needs a target and a location, and takes no base")
	}
	disk.Root, err = digest.Parse(r.Root)
	if err != nil {
		return disk, invalid("root", err.Error())
	}
	if r.SHA256 != "" {
		disk.SHA256, err = digest.Parse(r.SHA256)
	}
	if err != nil {
		return disk, invalid("sha256", err.Error())
	}
	disk.Size = r.Upload.Size
	disk.Content = cmp.Or(gallery.ContentKind(r.Upload.Kind), gallery.ContentDisk)
	disk.Home = gallery.NormalizeRegion(r.Upload.Location)
	disk.Target, disk.Repository.Domain, err = d.Uploads.Destination(ctx, r.Upload)
	return disk, err
}

func (d *Disks) isRunning(node gallery.NodeID) bool { return node == d.Self || d.Nodes.Alive(node) }

// repositoryIn returns the repository that receives a store's uploads.
func repositoryIn(s *gallery.Store, domain gallery.Domain) gallery.RepositoryKey {
	return gallery.RepositoryKey{Store: s.ID, Slot: gallery.FirstSlot(s.Class), Domain: domain}
}

// awaitsIndex reports whether a repository is being reindexed, and has not failed at that. It requests the reindex of a
// repository that the recovered state does not know.
func (d *Disks) awaitsIndex(ctx context.Context, v *state.View, k gallery.RepositoryKey) (bool, error) {
	row := v.Repository(k)
	if row.Unsure && !slices.Contains(v.RepositoryKeys(k.Store), k) {
		_, err := d.Reports.Report(ctx, &command.RepositoryDoubt{Repository: k})
		return true, err
	}
	failed := row.Checked != nil && row.Checked.Failed && row.Checked.Ended.After(v.Cluster().Recovered)
	return row.Unsure && !failed, nil
}

// adoptIn asks the first node of a store that responds.
func (d *Disks) adoptIn(ctx context.Context, s *gallery.Store, disk resource.StoredDisk) (out v1.DiskAdoption, err error) {
	err = &gallery.Error{Kind: gallery.ErrUnavailable, Message: "no running node serves it"}
	for _, node := range schedule.ReachedFirst(d.Nodes, s.Nodes) {
		switch {
		case !errors.Is(err, gallery.ErrUnavailable):
			return out, err
		case node == d.Self:
			out, err = d.Local.AdoptDisk(ctx, disk)
		case d.isRunning(node):
			bounded, cancel := context.WithTimeout(ctx, askTimeout)
			out, err = d.Peers.AdoptDisk(bounded, node, disk)
			cancel()
		}
	}
	return out, err
}
