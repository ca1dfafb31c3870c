package consensus

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// In an idle cluster, followers must learn of a commit one message delay after the writer, without waiting for Raft's
// commit timeout. A few get the entry late, because Raft had just sent them an empty append.
func TestFollowersAreNotifiedOfCommits(t *testing.T) {
	heard, late := 0, 0
	for _, seed := range seeds(t, 10) {
		synctest.Test(t, func(t *testing.T) {
			l := newLab(t, seed, 3)
			for range 10 {
				pause(time.Second)
				i := l.write("news")
				pause(rtt * 3 / 4) // the slower follower may receive the entry 0.2 RTT later
				for _, m := range l.all {
					if at, _ := m.m.Applied(); at < i {
						late++
					} else {
						heard++
					}
				}
			}
		})
	}
	if late > heard/4 {
		t.Errorf("after 0.75 RTT, %d followers knew of the commit and %d did not", heard, late)
	}
}

// A follower may hold a conflicting entry at an index that it has not acknowledged. It must not be told that this index
// is committed.
func TestNotificationStopsAtAcknowledgedEntry(t *testing.T) {
	var notified []uint64
	n := &notifier{followers: map[raft.ServerID]*follower{}, node: &Node{}}
	n.transport = acceptingFollower(func(args *raft.AppendEntriesRequest) {
		if args.LeaderCommitIndex > args.PrevLogEntry || args.PrevLogTerm != 2 || args.Term != 3 || len(args.Entries) > 0 {
			t.Errorf("unexpected notification %+v", args)
		}
		notified = append(notified, args.LeaderCommitIndex)
	})
	take := func(upTo, committed uint64) {
		n.acknowledged("b", "", &raft.AppendEntriesRequest{Term: 3, LeaderCommitIndex: committed, Entries: []*raft.Log{{Index: upTo, Term: 2}}})
	}
	synctest.Test(t, func(t *testing.T) {
		for _, step := range []func(){
			func() { take(3, 0) },
			func() { n.commit(3, 5) }, // the follower has entries up to 3
			func() { take(5, 3) },     // the follower has all entries
			func() { take(7, 5) },     // the commit index is unchanged
			func() { n.commit(3, 6) }, // the follower has entry 6
			func() { take(8, 8) },     // the append carries the commit index itself
			func() { n.commit(3, 8) },
		} {
			step()
			synctest.Wait()
		}
	})
	if want := []uint64{3, 5, 6}; !slices.Equal(notified, want) {
		t.Errorf("notified of %v, want %v", notified, want)
	}
}

// Entries that a follower acknowledged in an earlier term may have been replaced, so the commit index does not apply to
// them.
func TestNoNotificationForEarlierTerm(t *testing.T) {
	var notified []uint64
	n := &notifier{followers: map[raft.ServerID]*follower{}, node: &Node{}}
	n.transport = acceptingFollower(func(args *raft.AppendEntriesRequest) {
		if args.Term != 4 {
			t.Errorf("unexpected notification %+v", args)
		}
		notified = append(notified, args.LeaderCommitIndex)
	})
	take := func(term, upTo uint64) {
		n.acknowledged("b", "", &raft.AppendEntriesRequest{Term: term, LeaderCommitIndex: 9, Entries: []*raft.Log{{Index: upTo, Term: term}}})
	}
	synctest.Test(t, func(t *testing.T) {
		take(2, 10) // no other follower has this entry
		n.commit(4, 12)
		synctest.Wait()
		if len(notified) > 0 {
			t.Errorf("notification for an entry of an earlier term: %v", notified)
		}
		take(4, 12)
		synctest.Wait()
	})
	if !slices.Equal(notified, []uint64{12}) {
		t.Errorf("notified of %v, want 12", notified)
	}
}

// acceptingFollower accepts every append, after passing it to the function.
type acceptingFollower func(*raft.AppendEntriesRequest)

func (f acceptingFollower) AppendEntries(_ raft.ServerID, _ raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	f(args)
	resp.Success = true
	return nil
}
