package stores

import (
	"context"
	"errors"
	"fmt"

	"loggia/blobstore"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/feature"
	"loggia/node/raftclient"
	"loggia/transfer/repository"
)

// Confirm checks that a store has all objects of a disk that was just written, before its replica is committed (D1). A
// store may have lost an acknowledged write, or have been restored from an older copy. Confirm then fails with
// blobstore.ErrUnavailable, and reports the indexed packs that are gone, so that the next attempt writes their chunks.
func (l *Lease) Confirm(ctx context.Context, state raftclient.State, reports raftclient.Reporter,
	written repository.Tidy, root, table digest.Digest) error {
	lost, err := l.Sound.Confirm(ctx, written, root, table)
	if !repository.Unreadable(err) {
		return err
	}
	doubt := &command.RepositoryDoubt{Repository: l.s.repo.key}
	version := raftclient.ClusterVersion(state)
	if version >= feature.DamageByReplica {
		for _, p := range lost[:min(len(lost), gallery.MaxDamaged)] {
			doubt.Packs = append(doubt.Packs, p.ID)
		}
	}
	if len(lost) > 0 && command.Allowed(doubt.Kind(), version) {
		_, failed := reports.Report(ctx, doubt)
		err = errors.Join(err, failed)
	}
	return fmt.Errorf("%w: it has lost data that was written to it: %v", blobstore.ErrUnavailable, err)
}
