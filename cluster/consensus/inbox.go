package consensus

import (
	"context"

	"github.com/hashicorp/raft"
)

// inbox passes all requests to Raft's main loop. It replaces the library's heartbeat fast path, which changes the
// term and role from another goroutine. A deposed leader could then append its pending entries with the new leader's
// term, keep them in place of that leader's entries, and apply them.
type inbox struct {
	raft       raftStatus
	requests   chan raft.RPC // read by the main loop
	heartbeats chan raft.RPC // acknowledged already
	open       context.Context
	close      context.CancelFunc
}

// newInbox forwards the requests from network until it is closed.
func newInbox(network <-chan raft.RPC, status raftStatus, progress *progress) *inbox {
	in := &inbox{raft: status, requests: make(chan raft.RPC), heartbeats: make(chan raft.RPC, 1)}
	in.open, in.close = context.WithCancel(context.Background())
	go func() {
		for {
			select {
			case rpc := <-network:
				if request, ok := rpc.Command.(*raft.InstallSnapshotRequest); ok {
					rpc.Reader = &snapshotMeter{Reader: rpc.Reader, progress: progress, at: snapshotMark{index: request.LastLogIndex}}
				}
				in.deliver(rpc)
			case rpc := <-in.heartbeats:
				in.deliver(rpc)
			case <-in.open.Done():
				return
			}
		}
	}()
	return in
}

func (in *inbox) deliver(rpc raft.RPC) {
	select {
	case in.requests <- rpc:
	case <-in.open.Done():
	}
}

// heartbeat acknowledges the current leader at once, so that a follower's slow disk does not end the leader's lease.
// The main loop still gets a copy, which resets the election timer.
func (in *inbox) heartbeat(rpc raft.RPC) {
	request, ok := rpc.Command.(*raft.AppendEntriesRequest)
	if !ok || !in.raft.follows(request.Term) {
		in.deliver(rpc)
		return
	}
	header := raft.RPCHeader{ProtocolVersion: request.ProtocolVersion}
	rpc.Respond(&raft.AppendEntriesResponse{RPCHeader: header, Term: request.Term, Success: true}, nil)
	select {
	case in.heartbeats <- raft.RPC{Command: request, RespChan: make(chan raft.RPCResponse, 1)}:
	default: // one is waiting already
	}
}
