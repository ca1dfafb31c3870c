package consensus

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"loggia/testing/harness/bubble"
)

// TestFollowersHearOfACommitAtOnce writes into a cluster in which nothing else is said: when the writer has its answer, the others
// are a message behind, and not a message and raft's commit timeout. Some have the entry later, since raft had just asked them whether they
// are well.
func TestFollowersHearOfACommitAtOnce(t *testing.T) {
	heard, late := 0, 0
	for _, seed := range seeds(t, 10) {
		bubble.Test(t, func(t *testing.T) {
			l := newLab(t, seed, 3)
			for range 10 {
				pause(time.Second)
				i := l.write("news")
				pause(rtt * 3 / 4) // the slower one may have taken it a fifth of a round trip later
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
		t.Errorf("after three quarters of a round trip %d had heard of a commit, and %d not", heard, late)
	}
}

// TestNoNewsOfWhatAFollowerLacks: where a follower has not taken an entry yet another one may lie, which it must not take for committed.
func TestNoNewsOfWhatAFollowerLacks(t *testing.T) {
	var told []uint64
	n := &news{followers: map[raft.ServerID]*follower{}, work: func(f func()) bool { go f(); return true }}
	n.say = func(_ raft.ServerID, _ raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
		if args.LeaderCommitIndex > args.PrevLogEntry || args.PrevLogTerm != 2 || args.Term != 3 || len(args.Entries) > 0 {
			t.Errorf("it was told %+v", args)
		}
		told = append(told, args.LeaderCommitIndex)
		resp.Success = true
		return nil
	}
	take := func(upTo, committed uint64) {
		n.taken("b", "", &raft.AppendEntriesRequest{Term: 3, LeaderCommitIndex: committed, Entries: []*raft.Log{{Index: upTo, Term: 2}}})
	}
	bubble.Test(t, func(t *testing.T) {
		for _, step := range []func(){
			func() { take(3, 0) },
			func() { n.commit(3, 5) }, // it has 3
			func() { take(5, 3) },     // now it has all
			func() { take(7, 5) },     // nothing is new
			func() { n.commit(3, 6) }, // it has that
			func() { take(8, 8) },     // which says all there is
			func() { n.commit(3, 8) },
		} {
			step()
			synctest.Wait()
		}
	})
	if want := []uint64{3, 5, 6}; !slices.Equal(told, want) {
		t.Errorf("it was told of %v, want %v", told, want)
	}
}

// TestNoNewsOfAnEarlierTerm: what a follower took from this node when it led before may have been replaced since, and the index of a commit says nothing of it.
func TestNoNewsOfAnEarlierTerm(t *testing.T) {
	var told []uint64
	n := &news{followers: map[raft.ServerID]*follower{}, work: func(f func()) bool { go f(); return true }}
	n.say = func(_ raft.ServerID, _ raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
		if args.Term != 4 {
			t.Errorf("it was told %+v", args)
		}
		told = append(told, args.LeaderCommitIndex)
		resp.Success = true
		return nil
	}
	take := func(term, upTo uint64) {
		n.taken("b", "", &raft.AppendEntriesRequest{Term: term, LeaderCommitIndex: 9, Entries: []*raft.Log{{Index: upTo, Term: term}}})
	}
	bubble.Test(t, func(t *testing.T) {
		take(2, 10) // which nobody else took
		n.commit(4, 12)
		synctest.Wait()
		if len(told) > 0 {
			t.Errorf("of an entry of an earlier term it was told %v", told)
		}
		take(4, 12)
		synctest.Wait()
	})
	if !slices.Equal(told, []uint64{12}) {
		t.Errorf("it was told of %v, want 12", told)
	}
}
