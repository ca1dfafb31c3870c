package compat

import (
	"bytes"
	"log/slog"
	"testing"

	"loggia/cluster/consensus"
	"loggia/fsm/machine"
)

// machineUpTo ignores the entries after an index.
type machineUpTo struct {
	*machine.Machine
	last uint64
}

func (m machineUpTo) Apply(index, term uint64, data []byte) any {
	if index > m.last {
		return nil
	}
	return m.Machine.Apply(index, term, data)
}

func (m machineUpTo) Snapshot() (consensus.Snapshot, error) { return m.Machine.Snapshot(), nil }

func TestReleasedLogReplaysToTheSameState(t *testing.T) {
	eachFixture(t, releases, allStages, func(t *testing.T, f fixture) {
		want := f.state(t)
		m := machineUpTo{machine.New(), want.Index()}
		log, err := consensus.Recover(consensus.Options{Dir: f.path("data/raft"), Machine: m,
			Logger: slog.New(slog.DiscardHandler)})
		check(t, err)
		check(t, log.Close())
		if index, hash := m.Hash(); index != want.Index() || hash != want.Hash() {
			t.Errorf("state %s at index %d, the release had %s at %d: gate new apply rules on the cluster version",
				hash.Short(), index, want.Hash().Short(), want.Index())
		}
	})
}

// The released binary refuses a snapshot that names a table or field it does not know, even an empty one.
func TestReleasedStateIsWrittenByteForByte(t *testing.T) {
	eachFixture(t, releases, allStages, func(t *testing.T, f fixture) {
		var snapshot bytes.Buffer
		check(t, f.state(t).Write(&snapshot))
		if !bytes.HasSuffix(f.read(t, "backup"), snapshot.Bytes()) {
			t.Error("the snapshot differs from the release's: add tables at the end, and omit new fields when empty")
		}
	})
}
