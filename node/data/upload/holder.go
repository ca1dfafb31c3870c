package upload

import (
	"context"
	"maps"
	"time"

	"loggia/gallery"
	"loggia/node/raftclient"
)

// confirmAfter is the pause in an upload's requests after which this node checks with the leader who holds the upload.
// A client waits longer than this before it resumes, which is the only way for it to move an upload. So a node never
// adds that client's data to a superseded session, and a steady stream of batches needs no read barrier.
const confirmAfter = 400 * time.Millisecond

// refreshState brings the state up to date if a load balancer may have sent the client's last request to another node.
// Without a leader, the local state serves an upload that it has. For any other, refreshState waits for an election and
// then fails with gallery.ErrNoLeader, so that the client or its load balancer tries another node.
func (u *Uploads) refreshState(ctx context.Context, id gallery.UploadID) error {
	if len(u.o.State.View().Nodes(u.o.Region)) <= 1 {
		return nil
	}
	_, stale, err := u.o.Reads.Barrier(ctx, raftclient.Default)
	if stale && u.o.State.View().Upload(id) == nil {
		_, _, err = u.o.Reads.Barrier(ctx, raftclient.Strong)
	}
	return err
}

// Confirm brings the state up to date if another node of the region may have created or taken over the upload
// without this node's knowledge. Its errors are those of refreshState.
func (u *Uploads) Confirm(ctx context.Context, id string) error {
	key := gallery.UploadID(id)
	u.mu.Lock()
	last := u.requested[key]
	u.mu.Unlock()
	if u.o.Clock.Now().Sub(last) > confirmAfter {
		if err := u.refreshState(ctx, key); err != nil {
			return err
		}
	}
	if u.o.State.View().Upload(key) != nil {
		u.mu.Lock()
		u.requested[key] = u.o.Clock.Now()
		u.mu.Unlock()
	}
	return nil
}

// Holder returns the other node of this region that holds an open upload, if there is one.
func (u *Uploads) Holder(id string) (gallery.NodeID, bool) {
	row := u.o.State.View().Upload(gallery.UploadID(id))
	if row == nil || row.State != gallery.UploadOpen || row.Region != u.o.Region || row.Claim.Node == u.o.Self {
		return "", false
	}
	return row.Claim.Node, true
}

// closeSuperseded frees the slots and buffers of uploads that were taken over or ended through another node.
func (u *Uploads) closeSuperseded() {
	var superseded []*session
	u.mu.Lock()
	view := u.o.State.View()
	for id, s := range u.sessions {
		row := view.Upload(id)
		if s.users == 0 && row != nil && (row.State != gallery.UploadOpen || row.Claim.Node != u.o.Self) {
			superseded = append(superseded, s)
			u.removeLocked(id)
		}
	}
	for id, last := range u.requested {
		if u.o.Clock.Now().Sub(last) > confirmAfter {
			delete(u.requested, id)
		}
	}
	maps.DeleteFunc(u.losses, func(id gallery.UploadID, _ int) bool { return view.Upload(id) == nil })
	maps.DeleteFunc(u.moves, func(id gallery.UploadID, _ gallery.StoreID) bool { return view.Upload(id) == nil })
	u.mu.Unlock()
	for _, s := range superseded {
		u.closing.Go(func() { u.shut(s) })
	}
}
