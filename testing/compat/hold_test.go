package compat

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/cluster/consensus"
	"loggia/fsm/command"
	"loggia/fsm/machine"
	"loggia/gallery"
	"loggia/node"
	"loggia/node/recovery"
)

func TestHoldKeepsTheReleasedClusterVersion(t *testing.T) {
	eachFixture(t, releases[len(releases)-1:], anyStage, func(t *testing.T, f fixture) {
		synctest.Test(t, func(t *testing.T) {
			s := newServer(t, f)
			if s.released != command.FloorVersion {
				t.Fatalf("the last release has cluster version %d: raise command.FloorVersion to it", s.released)
			}
			s.options.Cluster.HoldVersion = int(s.released)
			s.runAndCheckVersion(s.released, 1)
			if needs := s.versionNeededByLog(); needs > s.released {
				t.Errorf("the log of a held cluster needs version %d", needs)
			}

			s.options.Cluster.HoldVersion = 0
			s.runAndCheckVersion(command.CurrentVersion, 0)
			if s.versionNeededByLog() <= s.released {
				t.Error("nothing in the log stops the released binary after the version was raised")
			}

			s.options.Cluster.HoldVersion = int(s.released)
			s.restore()
			s.runAndCheckVersion(s.released, 1)
		})
	})
}

func TestHoldBelowTheFloorIsRefused(t *testing.T) {
	eachFixture(t, []string{releases[0], releases[len(releases)-2]}, allStages, func(t *testing.T, f fixture) {
		synctest.Test(t, func(t *testing.T) {
			s := newServer(t, f)
			s.options.Cluster.HoldVersion = int(s.released)
			n, err := s.startNode()
			if err == nil { // a node that could not resume its state stops once it has replayed the log
				err = errors.Join(<-n.Fatal(), n.Stop())
			}
			<-time.After(time.Minute)
			if !errors.Is(err, gallery.ErrInvalid) || !strings.Contains(err.Error(), "cluster.hold_version") {
				t.Errorf("start: %v", err)
			}
			if needs := s.versionNeededByLog(); needs > s.released {
				t.Errorf("after the refusal, the log needs version %d", needs)
			}

			elsewhere := s.options
			elsewhere.Data = s.path("restored")
			_, err = node.Restore(elsewhere, buildVersion, bytes.NewReader(s.read(t, "backup")), s.log, recovery.RestoreOptions{})
			if !errors.Is(err, gallery.ErrInvalid) {
				t.Errorf("restore: %v", err)
			}

			s.options.Cluster.HoldVersion = 0
			s.runAndCheckVersion(command.CurrentVersion, 0)
			s.options.Cluster.HoldVersion = int(s.released) // a forgotten setting stops no upgraded node
			s.start()()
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
	if raise, ok := entry.Body.(*command.ClusterSetVersion); ok && raise.Version > 10 {
		v.needs = max(v.needs, raise.Version) // releases from version 10 on stop at a version they do not know
	}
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
