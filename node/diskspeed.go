package node

import (
	"context"
	"fmt"
	"time"

	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/node/health"
)

// diskPause is how long a write may be pending before the node sends its clients elsewhere. Pulls may wait for the disk
// too, because the node records them.
const diskPause = 10 * time.Second

// checkDisk fails while the node waits for its data disk.
func (n *Node) checkDisk() error {
	if pending := n.raft.raft.Disk().Pending; pending >= diskPause {
		return &gallery.Error{Kind: gallery.ErrUnavailable,
			Message: fmt.Sprintf("this node has waited %v for its data disk; use another node", pending.Round(time.Second))}
	}
	return nil
}

// requestHold implements router.Hold.
type requestHold struct{ n *Node }

// Admit also refuses requests while a follower waits for its disk. A leader that waits may be the only node, so it
// serves what it can.
func (h requestHold) Admit(ctx context.Context) error {
	if err := h.n.checkDisk(); err != nil && !h.n.raft.IsLeader() {
		return err
	}
	return h.n.history.Admit(ctx)
}

func (h requestHold) BelowFloor() error { return h.n.floor.refusal() }

func (h requestHold) HeldBySplit() bool { return h.n.history.HeldBySplit() }

// diskSpeed reports a data disk that does not respond, and a slow one of the leader, for which every write waits.
type diskSpeed struct{ n *Node }

// Problems implements health.Source.
func (d diskSpeed) Problems() []v1.Problem {
	const advice = "Check the disk of its data directory, and what else uses that disk."
	switch disk := d.n.raft.raft.Disk(); {
	case disk.Pending >= commitWarning:
		detail := fmt.Sprintf("the node in %s has waited %v for its disk, and its state cannot change meanwhile",
			d.n.id.Region, disk.Pending.Round(time.Second))
		return []v1.Problem{d.n.problem(health.DiskStalled, detail, advice+" The node continues when the disk responds.")}
	case disk.Slow > 0 && d.n.raft.IsLeader():
		detail := fmt.Sprintf("writes are slow: the leader in %s needs %v to sync its disk", d.n.id.Region, disk.Slow.Round(time.Second))
		return []v1.Problem{d.n.problem(health.DiskSlow, detail, advice+" If there is another voter: loggia operator raft transfer-leader")}
	}
	return nil
}
