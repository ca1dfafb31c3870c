package consensus

import (
	"context"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// Only Raft's main loop may change the term. Otherwise a deposed leader can append entries with its successor's term.
func TestHeartbeatsReachRaftOnlyThroughItsMainLoop(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := listener.Addr().String()
	dial := func(ctx context.Context, addr, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "tcp", addr)
	}
	transport, closer, err := StreamTransport(listener, dial)(Options{NodeID: "a", Address: address,
		Logger: slog.New(slog.DiscardHandler), notifier: &notifier{followers: map[raft.ServerID]*follower{}},
		batching: &batching{wakeUp: map[raft.ServerID]chan struct{}{}, raft: followerInTerm(5)},
		status:   followerInTerm(5), progress: &progress{}})
	if err != nil {
		t.Fatal(err)
	}
	defer closer.Close()
	transport.SetHeartbeatHandler(func(rpc raft.RPC) {
		t.Error("a heartbeat bypassed the main loop")
		rpc.Respond(&raft.AppendEntriesResponse{}, nil)
	})
	send := func(term uint64) (response raft.AppendEntriesResponse) {
		heartbeat := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{Addr: []byte("leader")}, Term: term}
		if err := transport.AppendEntries("a", join("a", address), heartbeat, &response); err != nil {
			t.Error(err)
		}
		return response
	}
	mainLoop := func(term uint64) {
		select {
		case rpc := <-transport.Consumer():
			if got := rpc.Command.(*raft.AppendEntriesRequest).Term; got != term {
				t.Errorf("the main loop got term %d, want %d", got, term)
			}
			rpc.Respond(&raft.AppendEntriesResponse{Term: 7}, nil)
		case <-time.After(time.Minute):
			t.Errorf("the main loop got no heartbeat of term %d", term)
		}
	}

	if got := send(5); !got.Success || got.Term != 5 {
		t.Errorf("the current leader got %+v while the main loop was busy", got)
	}
	mainLoop(5)
	for _, term := range []uint64{4, 6} {
		go mainLoop(term)
		if got := send(term); got.Success || got.Term != 7 {
			t.Errorf("term %d got %+v, want the main loop's response", term, got)
		}
	}
}

type followerInTerm uint64

func (followerInTerm) servers() []raft.Server     { return nil }
func (f followerInTerm) follows(term uint64) bool { return term == uint64(f) }
