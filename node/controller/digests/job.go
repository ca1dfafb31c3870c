package digests

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"loggia/api/chunks"
	"loggia/api/fileserver"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/failure"
	"loggia/internal/feedformat"
)

// job reads each disk of a version at most once, over as many steps as that takes.
type job struct {
	row     *gallery.ImageVersion
	digests gallery.FeedDigests
	current int                // the index of the disk that is being read
	hasher  *feedformat.Hasher // nil until that disk is open
	close   context.CancelFunc // closes that disk
}

func newJob(v *state.View, row *gallery.ImageVersion) *job {
	j := &job{
		row:   row,
		close: func() {},
		digests: gallery.FeedDigests{
			Version:      row.Ref,
			Created:      row.Created.Unix(),
			Architecture: cmp.Or(v.Image(row.Ref.ImageRef).Architecture, gallery.ArchX64),
		},
	}
	for _, disk := range row.Disks {
		j.digests.Files = append(j.digests.Files, gallery.FileDigests{LUN: disk.LUN, Disk: disk.Disk})
	}
	return j
}

// needed reports whether a feed still waits for the job's result. It does not check which node the version is assigned
// to (see Controller.isOwner), so that a change in gossip's view of the live nodes cannot restart a running job.
func (j *job) needed(v *state.View) bool {
	row := v.Version(j.row.Ref)
	return j.digests.Describes(row) && !v.FeedDigests(row.Ref).Complete() &&
		slices.ContainsFunc(v.FeedsOfGallery(row.Ref.GalleryRef), func(f *gallery.Feed) bool { return v.InFeed(f, row) })
}

func (j *job) file() *gallery.FileDigests { return &j.digests.Files[j.current] }

// advance hashes up to limit bytes of the current disk, and reports whether all disks are done.
func (j *job) advance(ctx context.Context, v *state.View, disks fileserver.Versions, limit int64) (done bool, err error) {
	if j.hasher == nil {
		known, skipped := knownDigests(v, j.row, j.file().Disk)
		if j.file().LUN != gallery.LUNOS {
			skipped |= feedformat.LayerSum | feedformat.IncusSum // feeds serve a data disk only as a file
		}
		if skipped == feedformat.AllSums {
			return j.finishDisk(known), nil
		}
		if err := j.open(ctx, disks); err != nil {
			return false, err
		}
		j.hasher.Skip(skipped, known)
	}
	sums, err := j.hasher.Advance(ctx, limit)
	if sums == nil {
		return false, err
	}
	j.close()
	return j.finishDisk(*sums), nil
}

// finishDisk records the digests of the current disk, and reports whether it was the last one.
func (j *job) finishDisk(sums feedformat.Digests) bool {
	file := j.file()
	file.Size = sums.Size
	file.SHA256 = sums.SHA256
	file.SHA512 = sums.SHA512
	if file.LUN == gallery.LUNOS {
		j.digests.Layer = sums.Layer
		j.digests.Fingerprint = sums.Incus
	}
	j.hasher = nil
	j.current = j.current + 1
	return j.current == len(j.digests.Files)
}

func (j *job) open(ctx context.Context, disks fileserver.Versions) error {
	ctx, j.close = context.WithCancel(ctx)
	source, err := disks.Source(ctx, j.row, j.file().LUN, fileserver.QCOW2, chunks.Hints{})
	if err != nil {
		return err
	}
	file, err := source.Open(ctx)
	if err != nil {
		return err
	}
	identity := feedformat.Identity{
		Image:        string(j.row.Ref.Image),
		Version:      j.row.Ref.Version.String(),
		Architecture: j.digests.Architecture,
		Created:      j.digests.Created,
	}
	j.hasher, err = feedformat.NewHasher(identity, file, file.Size)
	return err
}

// result returns what to commit for a job that has ended with err.
func (j *job) result(err error) gallery.FeedDigests {
	if err == nil {
		return j.digests
	}
	text := failure.Cause(err)
	failed := gallery.FeedDigests{
		Version:      j.row.Ref,
		Architecture: j.digests.Architecture,
		Created:      j.digests.Created,
		Failure:      strings.ToValidUTF8(text[:min(len(text), gallery.MaxDigestFailure)], ""),
	}
	for _, file := range j.digests.Files {
		failed.Files = append(failed.Files, gallery.FileDigests{LUN: file.LUN, Disk: file.Disk})
	}
	return failed
}
