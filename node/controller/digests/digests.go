// Package digests computes the digests of the versions that feeds hold, and commits them.
//
// The cluster state and gossip decide which node reads a version, so there is no lease. If two nodes disagree, both do
// the work and report equal digests. A node reads one version at a time.
package digests

import (
	"cmp"
	"context"
	"errors"
	"hash/crc32"
	"log/slog"
	"slices"
	"strings"
	"time"

	"loggia/api/data"
	"loggia/api/files"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/feedformat"
	"loggia/node/controller/schedule"
)

const (
	firstRetry   = time.Second
	lastRetry    = 10 * time.Minute
	pollInterval = 5 * time.Second // while work is pending, since gossip does not wake the loop
	idleInterval = time.Minute
)

// Options is what a Controller needs.
type Options struct {
	Self    gallery.NodeID
	Watched func() (*state.View, *state.Watch)
	Alive   func(gallery.NodeID) bool
	// Source returns a disk of a version as a qcow2 file.
	Source func(ctx context.Context, ref gallery.VersionRef, lun int, hints data.Hints) (files.Source, error)
	Report func(context.Context, command.Command) (command.Result, error)
	Now    func() time.Time
	Log    *slog.Logger
}

// Controller runs on every node.
type Controller struct{ o Options }

// New returns a Controller.
func New(o Options) *Controller { return &Controller{o} }

// Run works until ctx ends.
func (c *Controller) Run(ctx context.Context) error {
	return schedule.Reconciler{Watched: c.o.Watched, Step: c.step, Throttle: true}.Run(ctx)
}

func (c *Controller) step(ctx context.Context, v *state.View) time.Duration {
	row, wait := c.next(v)
	if row == nil {
		return wait
	}
	digests := c.compute(ctx, row, v.Image(row.Ref.ImageRef))
	if err := c.report(ctx, digests); err != nil {
		c.o.Log.Debug("the digests were rejected", "version", row.Ref, "error", err) // usually deleted or replaced
		return firstRetry
	}
	return 0
}

// next returns the version that this node should read now, or else how long to wait. Versions that an alias names come
// first, then the newest.
func (c *Controller) next(v *state.View) (best *gallery.ImageVersion, wait time.Duration) {
	wait = idleInterval
	var due []*gallery.ImageVersion
	for _, feed := range v.Feeds() {
		for row := range v.FeedVersions(feed) {
			digests := v.FeedDigests(row.Ref)
			if digests.Complete() {
				continue
			}
			wait = min(wait, pollInterval)
			if c.owner(v, row, digests) != c.o.Self {
				continue
			}
			if left := c.retryIn(digests); left > 0 {
				wait = min(wait, left)
			} else {
				due = append(due, row)
			}
		}
	}
	if len(due) == 0 {
		return nil, wait
	}
	slices.SortStableFunc(due, func(a, b *gallery.ImageVersion) int { return b.Created.Compare(a.Created) })
	region := v.Node(c.o.Self).Region
	aliased := slices.IndexFunc(due, func(row *gallery.ImageVersion) bool {
		return v.ChannelHolding(row.Ref) != nil || v.Latest(region, row.Ref.ImageRef) == row
	})
	return due[max(aliased, 0)], 0
}

// owner picks one live node of the regions that have a version. It starts in the home region, which has the data first,
// so that replication does not move running work. Each failure passes the work to the next node.
func (c *Controller) owner(v *state.View, row *gallery.ImageVersion, failed *gallery.FeedDigests) gallery.NodeID {
	var home, others []gallery.NodeID
	for _, region := range v.ServingRegions(row) {
		for _, node := range v.Nodes(region) {
			switch {
			case node.ID != c.o.Self && !c.o.Alive(node.ID):
			case region == row.Location:
				home = append(home, node.ID)
			default:
				others = append(others, node.ID)
			}
		}
	}
	if len(home)+len(others) == 0 {
		return ""
	}
	turn := int(crc32.ChecksumIEEE([]byte(row.Disks[0].Disk))>>1) % max(len(home), 1)
	if failed != nil {
		turn += failed.Failures
	}
	nodes := append(home, others...)
	return nodes[turn%len(nodes)]
}

func (c *Controller) retryIn(failed *gallery.FeedDigests) time.Duration {
	if failed == nil {
		return 0
	}
	delay := min(lastRetry, firstRetry<<min(failed.Failures-1, 20))
	if left := failed.Updated.Add(delay).Sub(c.o.Now()); left <= lastRetry { // more means that the clock was set back
		return left
	}
	return 0
}

// compute reads each disk of a version once. A failure is part of the result.
func (c *Controller) compute(ctx context.Context, row *gallery.ImageVersion, image *gallery.Image) gallery.FeedDigests {
	out := gallery.FeedDigests{Version: row.Ref, Architecture: cmp.Or(image.Architecture, gallery.ArchX64), Created: row.Created.Unix()}
	for _, disk := range row.Disks {
		out.Files = append(out.Files, gallery.FileDigests{LUN: disk.LUN, Disk: disk.Disk})
	}
	identity := feedformat.Identity{Image: string(row.Ref.Image), Version: row.Ref.Version.String(),
		Architecture: out.Architecture, Created: out.Created}
	complete := out
	complete.Files = slices.Clone(out.Files)
	for i := range complete.Files {
		file := &complete.Files[i]
		sums, err := c.hash(ctx, row.Ref, *file, identity)
		if err != nil {
			if ctx.Err() == nil {
				c.o.Log.Warn("failed to compute the digests of a version", "version", row.Ref, "lun", file.LUN, "error", err)
			}
			text := err.Error()
			out.Failure = strings.ToValidUTF8(text[:min(len(text), gallery.MaxDigestFailure)], "")
			return out
		}
		if file.Size, file.SHA256, file.SHA512 = sums.Size, sums.SHA256, sums.SHA512; file.LUN == gallery.LUNOS {
			complete.Layer, complete.Fingerprint = sums.Layer, sums.Incus
		}
	}
	return complete
}

func (c *Controller) hash(ctx context.Context, ref gallery.VersionRef, want gallery.FileDigests,
	identity feedformat.Identity) (feedformat.Digests, error) {
	ctx, cancel := context.WithCancel(ctx) // closes the file
	defer cancel()
	source, err := c.o.Source(ctx, ref, want.LUN, data.Hints{})
	if err != nil {
		return feedformat.Digests{}, err
	}
	file, err := source.Open(ctx)
	if err != nil {
		return feedformat.Digests{}, err
	}
	if file.Disk != want.Disk {
		return feedformat.Digests{}, errors.New("the version was replaced")
	}
	return feedformat.Compute(ctx, identity, checkedFile{file, source.Check}, file.Size)
}

// checkedFile stops reading once its version is deleted or revoked.
type checkedFile struct {
	file  files.File
	check func() error
}

// ReadAt implements io.ReaderAt.
func (f checkedFile) ReadAt(p []byte, offset int64) (int, error) {
	if err := f.check(); err != nil {
		return 0, err
	}
	return f.file.ReadAt(p, offset)
}

// report keeps the result until a leader has applied or rejected it, so that an election does not cost a second pass.
func (c *Controller) report(ctx context.Context, digests gallery.FeedDigests) error {
	for ctx.Err() == nil {
		_, err := c.o.Report(ctx, &command.FeedDigests{Digests: digests})
		if kind := gallery.KindOf(err); err == nil || kind == gallery.ErrNotFound || kind == gallery.ErrInvalid {
			return err
		}
		c.o.Log.Debug("failed to commit digests; retrying", "version", digests.Version, "error", err)
		_ = backoff.Sleep(ctx, firstRetry) // the loop checks ctx
	}
	return ctx.Err()
}
