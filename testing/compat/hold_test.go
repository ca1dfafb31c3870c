package compat

import (
	"bytes"
	"log/slog"
	"testing"

	"loggia/cluster/consensus"
	"loggia/fsm/command"
	"loggia/fsm/machine"
	"loggia/node"
	"loggia/testing/harness/bubble"
)

func TestHoldKeepsTheReleasedClusterVersion(t *testing.T) {
	eachFixture(t, func(t *testing.T, f fixture) {
		bubble.Test(t, func(t *testing.T) {
			s := newServer(t, f)
			s.options.Cluster.HoldVersion = 9
			s.runAndCheckVersion(9, 1)
			if needs := s.versionNeededByLog(); needs > 9 {
				t.Errorf("the log of a held cluster needs version %d", needs)
			}

			s.options.Cluster.HoldVersion = 0
			s.runAndCheckVersion(command.CurrentVersion, 0)
			if s.versionNeededByLog() <= 9 {
				t.Error("nothing in the log stops the released binary after the version was raised")
			}

			s.options.Cluster.HoldVersion, s.options.Data = 9, f.path("restored")
			_, err := node.Restore(s.options, buildVersion, bytes.NewReader(f.read(t, "backup")), s.log)
			check(t, err)
			s.runAndCheckVersion(9, 1)
		})
	})
}

func (s *server) runAndCheckVersion(version uint32, holders int) {
	defer s.start()()
	status, err := s.client("data/admin.token").Status(s.t.Context())
	check(s.t, err)
	if status.ClusterVersion != version || len(status.VersionHeldBy) != holders {
		s.t.Errorf("cluster version %d held by %v, want %d held by %d nodes",
			status.ClusterVersion, status.VersionHeldBy, version, holders)
	}
	if m := status.Members[0]; m.Version != buildVersion || m.Address != s.options.Advertise || m.Seat != "voter" {
		s.t.Errorf("the member is out of date: %+v", m)
	}
}

// versionScanner finds the highest cluster version that an entry needs.
type versionScanner struct {
	machineUpTo
	needs uint32
}

func (v *versionScanner) Apply(_, _ uint64, data []byte) any {
	entry, err := command.Decode(data)
	if err != nil {
		return &command.FatalError{Err: err}
	}
	v.needs = max(v.needs, command.Needs(entry.Header, entry.Body))
	return nil
}

func (s *server) versionNeededByLog() uint32 {
	scanner := &versionScanner{machineUpTo: machineUpTo{Machine: machine.New()}}
	log, err := consensus.Recover(consensus.Options{Dir: s.path("data/raft"), Machine: scanner,
		Logger: slog.New(slog.DiscardHandler)})
	check(s.t, err)
	check(s.t, log.Close())
	return scanner.needs
}
