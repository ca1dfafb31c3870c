package replicas

import (
	"slices"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

func replicaClaim(e *apply.Entry, c *command.ReplicaClaim) (*command.ReplicaGranted, error) {
	r := e.Replica(c.Replica)
	if r == nil {
		return nil, apply.NotFound("replica", c.Replica)
	}
	if err := apply.CheckNodeInRegion(e.View, c.Node, r.Key.Region); err != nil {
		return nil, err
	}

	name := c.Replica.String()
	switch pause := e.PauseOf(r); {
	case r.Whole():
		return nil, apply.Fail(gallery.ErrConflict, name, "it is %s", r.State)
	case pause != nil:
		return nil, apply.Fail(gallery.ErrConflict, name, "it is paused since %s", pause.Since.Format("2006-01-02T15:04:05Z"))
	case r.Store == "":
		return nil, apply.Fail(gallery.ErrUnavailable, name, "the region has no store for it")
	case r.Claim != nil && r.Claim.Node != c.Node:
		return nil, apply.Fail(gallery.ErrClaimed, name,
			"node %s holds a claim until %s", r.Claim.Node, r.Claim.Deadline.Format("15:04:05Z"))
	}

	row := *r
	row.Tried = endedEpochs(r)
	row.Claim = &gallery.Claim{Epoch: e.Index(), Node: c.Node, Deadline: e.Now().Add(c.Lease), Predecessors: row.Tried}
	row.State = gallery.ReplicaReplicating
	row.Reason = ""
	row.Progress = gallery.Progress{}
	row.Source = c.Source
	row.Attempts++
	row.NextRetry = time.Time{}
	if row.Started.IsZero() {
		row.Started = e.Now()
	}
	state.Put(e.Tx, &row)
	RecordLease(e.Tx, row.Repository(), false)

	if e.Knows(feature.SpareLastReplica) {
		reconcileDisk(e.Tx, row.Key.Disk) // a replica that is rebuilt from partial data keeps the reason NoSource
		row = *e.Replica(row.Key)
	}
	return &command.ReplicaGranted{Replica: row, RepositoryEpoch: e.Repository(row.Repository()).Epoch}, nil
}

func replicaCheckpoint(e *apply.Entry, c *command.ReplicaCheckpoint) (*command.Checkpointed, error) {
	if e.Node(c.Node) == nil {
		return nil, apply.NotFound("node", c.Node)
	}

	deadline := e.Now().Add(c.Lease)
	live := make(map[uint64]bool)
	for _, u := range e.OpenUploadsOfNode(c.Node) {
		live[u.Claim.Epoch] = true
		row := *u
		row.Claim.Deadline = deadline
		state.Put(e.Tx, &row)
	}

	reported := make(map[uint64]command.ClaimProgress, len(c.Claims))
	for _, p := range c.Claims {
		reported[p.Epoch] = p
	}
	for _, r := range e.ReplicasOfNode(c.Node) {
		live[r.Claim.Epoch] = true
		row := *r
		claim := *r.Claim
		claim.Deadline = deadline
		row.Claim = &claim
		if p, ok := reported[claim.Epoch]; ok {
			row.Progress = advanceProgress(row.Progress, p.Progress)
			if p.Source != "" {
				row.Source = p.Source
			}
		}
		state.Put(e.Tx, &row)
	}

	for _, r := range e.RepositoriesOfNode(c.Node) {
		row := *r
		claim := *r.Claim
		claim.Deadline = deadline
		row.Claim = &claim
		state.Put(e.Tx, &row)
	}

	out := &command.Checkpointed{}
	for _, p := range c.Claims {
		if !live[p.Epoch] {
			out.Stale = append(out.Stale, p.Epoch)
		}
	}
	return out, nil
}

// advanceProgress merges a progress report with the old progress, so that no value moves backwards (D6).
func advanceProgress(old, p gallery.Progress) gallery.Progress {
	out := gallery.Progress{Total: max(old.Total, p.Total), Have: max(old.Have, p.Have), Sent: max(old.Sent, p.Sent), Left: p.Left}
	if old.Total == p.Total && old.Total > 0 {
		out.Left = min(old.Left, p.Left)
	}
	return out
}

// claimedReplica returns the replica if its current lease has the given epoch, and ErrStaleClaim otherwise (D5).
func claimedReplica(view *state.View, k gallery.ReplicaKey, epoch uint64) (*gallery.Replica, error) {
	r := view.Replica(k)
	if r == nil {
		return nil, apply.NotFound("replica", k)
	}
	if r.Claim == nil || r.Claim.Epoch != epoch {
		return nil, apply.Fail(gallery.ErrStaleClaim, k.String(), "claim %d is stale", epoch)
	}
	return r, nil
}

func replicaComplete(e *apply.Entry, c *command.ReplicaComplete) (*gallery.Replica, error) {
	r, err := claimedReplica(e.View, c.Replica, c.Epoch)
	if err != nil {
		return nil, err
	}
	d := e.Disk(c.Replica.Disk)
	if d == nil {
		return nil, apply.NotFound("disk", c.Replica.Disk)
	}
	if c.Root != d.Root {
		return nil, apply.Fail(gallery.ErrVerification, c.Replica.String(), "the content digest does not match the disk")
	}

	if err := ChangeSegments(e.Tx, r.Repository(), c.RepositoryEpoch, c.Add, c.Remove); err != nil {
		return nil, apply.WithResource(err, c.Replica.String())
	}
	if c.MoreSegments {
		return r, nil
	}

	row := *r
	row.State = gallery.ReplicaCompleted
	row.Claim = nil
	row.Tried = nil
	row.Paused = nil
	row.Reason = ""
	row.LastError = ""
	row.NextRetry = time.Time{}
	row.Progress = advanceProgress(r.Progress, c.Progress)
	row.Progress.Left = 0
	row.Finished = e.Now()
	row.Table = c.Table
	row.Stored = c.Stored
	row.CopiedLocally = c.CopiedLocally
	alertOfRecovery(e.Tx, &row)

	if r.Key.IsMove() {
		finishMove(e.Tx, r, &row)
	}
	state.Put(e.Tx, &row)
	reconcileDisk(e.Tx, c.Replica.Disk)
	return &row, nil
}

func replicaFail(e *apply.Entry, c *command.ReplicaFail) (*gallery.Replica, error) {
	r := e.Replica(c.Replica)
	if !c.Final {
		var err error
		if r, err = claimedReplica(e.View, c.Replica, c.Epoch); err != nil {
			return nil, err
		}
	} else if r == nil {
		return nil, apply.NotFound("replica", c.Replica)
	} else if r.Claim != nil || r.Whole() {
		return nil, apply.Fail(gallery.ErrConflict, c.Replica.String(), "it is %s", r.State)
	}
	row := *r
	row.State = gallery.ReplicaFailed
	row.Tried = endedEpochs(r)
	row.Claim = nil
	row.Reason = c.Reason
	row.LastError = c.Error
	row.NextRetry = c.NextRetry.UTC()
	row.Progress = advanceProgress(r.Progress, c.Progress)
	alertOfFailure(e.Tx, &row)
	state.Put(e.Tx, &row)
	reconcileDisk(e.Tx, c.Replica.Disk)
	return e.Replica(c.Replica), nil
}

func replicaRelease(e *apply.Entry, c *command.ReplicaRelease) (*apply.None, error) {
	r, err := claimedReplica(e.View, c.Replica, c.Epoch)
	if err != nil {
		return nil, err
	}
	row := *r
	if c.Progress != (gallery.Progress{}) {
		row.Progress = advanceProgress(r.Progress, c.Progress)
	}
	EndReplicaClaim(e.Tx, &row, "")
	return nil, nil
}

func replicaMarkLost(e *apply.Entry, c *command.ReplicaMarkLost) (*gallery.Replica, error) {
	r := e.Replica(c.Replica)
	if r == nil {
		return nil, apply.NotFound("replica", c.Replica)
	}
	if !r.Whole() {
		return nil, apply.Fail(gallery.ErrConflict, c.Replica.String(), "it is %s", r.State)
	}

	last := !slices.ContainsFunc(e.ReplicasOfDisk(r.Key.Disk), func(o *gallery.Replica) bool { return o.Key != r.Key && o.Whole() })
	if last && (c.Spare || e.Knows(feature.SpareLastReplica) && r.State == gallery.ReplicaRetiring) {
		return nil, apply.Fail(gallery.ErrNotAllowed, c.Replica.String(), "the disk has no other complete replica")
	}

	row := gallery.Replica{
		Key:       r.Key,
		Domain:    r.Domain,
		Store:     r.Store,
		State:     gallery.ReplicaUnknown,
		Reason:    c.Reason,
		LastError: c.Error,
		Wanted:    r.Wanted,
		Priority:  r.Priority,
	}
	if e.Knows(feature.SpareLastReplica) {
		row.Table = r.Table // a replica that was once complete keeps its frame table
	}

	state.Put(e.Tx, &row)
	if r.State == gallery.ReplicaRetiring {
		removeReplica(e.Tx, &row)
	}
	reconcileDisk(e.Tx, c.Replica.Disk)

	if now := e.Replica(c.Replica); now != nil {
		return now, nil
	}
	return &row, nil
}

// EndReplicaClaim ends a replica's lease without recording a failure, so that any node can claim it again.
func EndReplicaClaim(tx *state.Tx, r *gallery.Replica, why string) {
	row := *r
	row.State = gallery.ReplicaUnknown
	row.Tried = endedEpochs(r)
	row.Claim = nil
	if why != "" {
		row.LastError = why
	}
	state.Put(tx, &row)
	reconcileDisk(tx, row.Key.Disk)
}

// endedEpochs returns the epochs of a replica's earlier leases, followed by that of its current lease.
func endedEpochs(r *gallery.Replica) []uint64 {
	if r.Claim == nil {
		return r.Tried
	}
	return AppendEpoch(r.Tried, r.Claim.Epoch)
}

// AppendEpoch adds an epoch to the list of those whose packs may be adopted. It drops the oldest beyond
// gallery.MaxPredecessors.
func AppendEpoch(epochs []uint64, epoch uint64) []uint64 {
	from := max(0, len(epochs)+1-gallery.MaxPredecessors)
	out := make([]uint64, 0, len(epochs)+1-from)
	return append(append(out, epochs[from:]...), epoch)
}

func expireClaims(e *apply.Entry, _ *command.ExpireClaims) (*command.Expired, error) {
	out := &command.Expired{}
	for _, r := range e.ClaimedReplicas() {
		if e.Now().Before(r.Claim.Deadline) {
			continue
		}
		if out.Count == command.MaxExpired {
			out.More = true
			break
		}
		EndReplicaClaim(e.Tx, r, "the claim of node "+string(r.Claim.Node)+" expired")
		out.Count++
	}
	for _, r := range e.ClaimedRepositories() {
		if !e.Now().Before(r.Claim.Deadline) {
			EndRepositoryClaim(e.Tx, r)
			out.Count++
		}
	}
	return out, nil
}
