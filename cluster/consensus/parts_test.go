package consensus

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"loggia/testing/harness/simnet"
)

// entriesPerPart is how many of the largest commands appendInParts puts into one request.
const entriesPerPart = maxAppendBytes / MaxCommand

// extendLog returns log with entries of the largest size up to index last. Each command names its index and term.
func extendLog(log []*raft.Log, term uint64, last int) []*raft.Log {
	log = slices.Clone(log)
	for index := len(log) + 1; index <= last; index++ {
		command := fmt.Sprintf("%d@%d ", index, term) + largeEntry
		log = append(log, &raft.Log{Index: uint64(index), Term: term, Data: []byte(command[:MaxCommand])})
	}
	return log
}

// commandName returns a command without its padding.
func commandName(command string) string {
	name, _, _ := strings.Cut(command, " ")
	return name
}

// appliedNames lists the commands that a node has applied, in log order.
func (m *member) appliedNames() (names []string) {
	applied := m.m.all()
	for _, index := range slices.Sorted(maps.Keys(applied)) {
		names = append(names, commandName(applied[index]))
	}
	return names
}

// sendLog sends a whole log to a follower in one append, as the leader of the last entry's term would.
func (m *member) sendLog(t *testing.T, to *member, log []*raft.Log, commit uint64) {
	t.Helper()
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(m.id), Addr: []byte(m.o.Address)}
	request := raft.AppendEntriesRequest{RPCHeader: header, Term: log[len(log)-1].Term, Entries: log, LeaderCommitIndex: commit}
	var response raft.AppendEntriesResponse
	err := m.transport.(*streamTransport).appendInParts(raft.ServerID(to.id), join(to.id, to.o.Address), &request, &response)
	if err != nil || !response.Success {
		t.Fatalf("append in term %d: %+v, %v", request.Term, response, err)
	}
}

// A follower commits up to the lower of the request's commit index and the end of its own log. A part that holds only
// entries that it has already leaves its conflicting tail in place, so that part must not commit beyond its own end.
//
// The test builds the appends itself, because the library steps back one entry at a time and so starts at the conflict.
func TestPartsNeverCommitAConflictingTail(t *testing.T) {
	const leaderLast = 3 * entriesPerPart
	for name, c := range map[string]struct{ shared, followerLast, commit int }{
		"conflict at the first entry":       {0, leaderLast, leaderLast},
		"conflict inside the first part":    {entriesPerPart - 1, leaderLast, leaderLast},
		"conflict right after a part":       {entriesPerPart, leaderLast, leaderLast},
		"conflict inside the last part":     {2*entriesPerPart + 1, leaderLast, leaderLast},
		"tail shorter than the leader's":    {entriesPerPart + 1, entriesPerPart + 2, leaderLast},
		"tail longer than the leader's":     {entriesPerPart + 1, leaderLast + 5, leaderLast},
		"commit index inside the tail":      {entriesPerPart + 1, leaderLast, entriesPerPart + 3},
		"commit index before a part's last": {entriesPerPart + 1, leaderLast, 3},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := &lab{t: t, net: simnet.New(1, rtt)}
				t.Cleanup(l.close)
				sender, follower := l.add("a", ""), l.add("b", "") // without a configuration, neither starts an election
				shared := extendLog(nil, 1, c.shared)
				sender.sendLog(t, follower, extendLog(shared, 2, c.followerLast), 0)

				leaderLog := extendLog(shared, 3, leaderLast)
				sender.sendLog(t, follower, leaderLog, uint64(c.commit))
				pause(time.Second)

				var want []string
				for _, entry := range leaderLog[:c.commit] {
					want = append(want, commandName(string(entry.Data)))
				}
				if got := follower.appliedNames(); !slices.Equal(got, want) {
					t.Errorf("the follower applied (index@term)\n%v, want\n%v", got, want)
				}
				if got := follower.Stats().Last; got != leaderLast {
					t.Errorf("the follower's log ends at %d, want %d", got, leaderLast)
				}
			})
		})
	}
}

func TestDeposedLeaderReplacesItsTailInParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, 3)
		deposed := l.leader()
		shared := deposed.Stats().Last
		l.net.Isolate(deposed.id)
		const tail = 2 * entriesPerPart
		for range tail {
			deposed.raft.Apply([]byte("lost " + largeEntry)[:MaxCommand], 0)
		}
		l.until("the uncommitted tail", func() bool { return deposed.Stats().Last == shared+tail })
		for range tail + entriesPerPart {
			l.write(("kept " + largeEntry)[:MaxCommand], deposed)
		}

		l.net.HealAll()
		l.settle()
		got, want := deposed.appliedNames(), l.leader(deposed).appliedNames()
		if !slices.Equal(got, want) || slices.Contains(got, "lost") {
			t.Errorf("the deposed leader applied\n%v, and its successor\n%v", got, want)
		}
	})
}
