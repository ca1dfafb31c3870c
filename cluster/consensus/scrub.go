package consensus

import (
	"cmp"
	"fmt"
	"time"

	"loggia/internal/backoff"
	"loggia/internal/failure"
)

const (
	scrubInterval = time.Minute
	scrubTimeout  = time.Minute
	scrubPause    = 5 * time.Second // minimum time between scrubs, even if failed reads request more

	repairedMessage = "replaced a damaged Raft file from memory; check this node's disk"
)

// Damage describes a damaged log or snapshot that the running node could not replace, or returns nil. Such a node may
// not start again.
func (n *Node) Damage() error {
	if err := n.stores.damage.Load(); err != nil {
		return *err
	}
	return nil
}

// scrubFiles reads the log and the snapshots periodically and after a failed read, until the node closes.
func (n *Node) scrubFiles() {
	for n.stores.log != nil && backoff.Sleep(n.ctx, scrubPause) == nil {
		select {
		case <-time.After(scrubInterval - scrubPause):
		case <-n.stores.log.suspected:
		case <-n.ctx.Done():
			return
		}
		if n.stores.failed.Load() == nil {
			n.stores.damage.Store(new(n.scrub()))
		}
	}
}

// scrub verifies the log and the snapshots, and repairs any damage from memory. If a damaged log entry is no longer in
// memory, a snapshot must cover it, and scrub takes a new one if necessary.
func (n *Node) scrub() error {
	// If bbolt panics on a damaged file header, it does not release its lock, and every later read blocks silently. The
	// watchdog turns such a hang into a fatal error.
	done := n.stores.watch("read "+n.stores.log.path, scrubTimeout)
	lost, logDamage := n.stores.log.scrub()
	done()
	covered, snapshotDamage := n.stores.files.scrub()
	damage := cmp.Or(logDamage, snapshotDamage)
	if damage == nil {
		return nil
	}
	if failure.Exhausted(damage) {
		return n.Damage() // the files were not read, so the last result stands
	}

	var err error
	if snapshotDamage != nil || lost > covered {
		if err = n.raft.Snapshot().Error(); err == nil {
			covered, err = n.stores.files.scrub()
		}
	}
	if lost > covered {
		err = cmp.Or(err, fmt.Errorf("entry %d is not applied yet", lost))
	} else if logDamage != nil {
		err = cmp.Or(n.stores.log.rewrite(lost), err)
	}
	if err != nil {
		return fmt.Errorf("%w, and the repair failed: %w", damage, err)
	}
	n.o.Logger.Warn(repairedMessage, "damage", damage)
	return nil
}
