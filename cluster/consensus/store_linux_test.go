package consensus

import (
	"errors"
	"testing"
	"testing/synctest"

	"golang.org/x/sys/unix"

	"loggia/testing/harness/syscalls"
)

// What other directories may lack, that of Raft must have (C1).
func TestRaftDirectoryNeedsModesAndSyncs(t *testing.T) {
	for name, calls := range map[string][]uint32{"chmod": {unix.SYS_FCHMODAT, unix.SYS_FCHMODAT2}, "sync": {unix.SYS_FSYNC}} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			syscalls.Refuse(t, unix.EOPNOTSUPP, calls...)
			if err := mkdirPrivate(dir); !errors.Is(err, unix.EOPNOTSUPP) {
				t.Errorf("got %v", err)
			}
		})
	}
}

func TestScrubWithoutDescriptorsFindsNoDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLabIn(t, t.TempDir(), 1, 1)
		m := l.all[0]
		l.write("covered")
		noError(t, m.raft.Snapshot().Error())
		before := m.snapshotFile("")
		l.write("later")

		result := make(chan error)
		go func() {
			syscalls.Refuse(t, unix.EMFILE, unix.SYS_OPENAT)
			result <- m.scrub()
		}()
		noError(t, <-result)
		if after := m.snapshotFile(""); after != before {
			t.Errorf("the intact snapshot %s was replaced by %s", before, after)
		}
	})
}
