package consensus

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// overwrite changes, in place, each occurrence of a text or the whole page around it.
func overwrite(t *testing.T, path, text string, wholePage bool) {
	t.Helper()
	content, err := os.ReadFile(path)
	noError(t, err)
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	noError(t, err)
	defer file.Close()
	if !bytes.Contains(content, []byte(text)) {
		t.Fatalf("%s lacks %q", path, text)
	}
	size := 1
	if wholePage {
		size = os.Getpagesize()
	}
	for i := range content {
		if bytes.HasPrefix(content[i:], []byte(text)) {
			_, err := file.WriteAt(make([]byte, size), int64(i-i%size))
			noError(t, err)
		}
	}
}

func (m *member) snapshotFile(name string) string {
	return m.stores.files.path(m.stores.files.newest.Load().ID, name)
}

// flood pushes all earlier entries out of the nodes' memory.
func (l *lab) flood() {
	var writes sync.WaitGroup
	for range recentEntries {
		writes.Go(func() { l.write("filler") })
	}
	writes.Wait()
	l.settle()
}

// inspectingLedger is a ledger that can tell the index of a snapshot.
type inspectingLedger struct{ *ledger }

func (inspectingLedger) SnapshotIndex(r io.Reader) (uint64, error) {
	var p page
	err := json.NewDecoder(r).Decode(&p)
	return p.Index, err
}

// stoppedWithSnapshot returns the directory and state of a voter with a snapshot, and three commands after it.
func stoppedWithSnapshot(t *testing.T) (dir, snapshot string, state map[uint64]string) {
	synctest.Test(t, func(bubbleT *testing.T) {
		l := newLabIn(bubbleT, t.TempDir(), 1, 1)
		m := l.all[0]
		noError(bubbleT, m.AddStandby(bubbleT.Context(), "z", "z:raft"))
		l.write("covered")
		noError(bubbleT, m.raft.Snapshot().Error())
		for _, data := range []string{"before", "middle", "behind"} {
			l.write(data)
		}
		dir, snapshot, state = m.dir, m.snapshotFile(""), m.m.all()
	})
	return dir, snapshot, state
}

func TestChangedSnapshotMetadataIsRefused(t *testing.T) {
	dir, snapshot, want := stoppedWithSnapshot(t)
	path := filepath.Join(snapshot, metaFileName)
	intact, err := os.ReadFile(path)
	noError(t, err)
	s, err := openStores(Options{Dir: dir, Logger: discard})
	noError(t, err)
	// Raft only falls back on a server's host and port, and only compares the configuration's index with later ones.
	essence := func(m *raft.SnapshotMeta) string {
		text := fmt.Sprint(m.Version, m.ID, m.Index, m.Term, m.Size, m.ConfigurationIndex <= m.Index)
		for _, server := range m.Configuration.Servers {
			text += fmt.Sprint(server.ID, server.Suffrage)
		}
		return text
	}
	right := essence(s.files.newest.Load())
	for _, hasChecksum := range []bool{true, false} {
		for i := range intact {
			for _, step := range []byte{1, 255} {
				changed := bytes.Clone(intact)
				changed[i] += step
				noError(t, os.WriteFile(path, changed, 0o600))
				if _, err := s.files.load(); err == nil && (hasChecksum || essence(s.files.newest.Load()) != right) {
					t.Errorf("checksum %v: accepted %s", hasChecksum, changed)
				}
			}
		}
		noError(t, os.RemoveAll(filepath.Join(snapshot, metaSumFileName)))
	}
	noError(t, s.close())
	noError(t, os.WriteFile(path, bytes.Replace(intact, []byte(`"Index":`), []byte(`"Index":9`), 1), 0o600))
	if _, err := tryOpen(t, dir); !errors.Is(err, ErrState) || !strings.Contains(err.Error(), path) {
		t.Errorf("a larger index: %v", err)
	}
	noError(t, os.WriteFile(path, intact, 0o600))
	if got, err := tryOpen(t, dir); err != nil || !maps.Equal(got, want) {
		t.Errorf("the snapshot of an earlier release: %v, %v", got, err)
	}
}

func TestLeadersSnapshotWithAWrongIndexIsRefused(t *testing.T) {
	dir, snapshot, want := stoppedWithSnapshot(t)
	old, err := os.ReadFile(filepath.Join(snapshot, stateFileName))
	noError(t, err)
	s, err := openStores(Options{Dir: dir, Logger: discard, Machine: inspectingLedger{newLedger()}})
	noError(t, err)
	sink, err := s.snapshots.Create(1, 900, 9, raft.Configuration{}, 1, nil)
	noError(t, err)
	_, err = sink.Write(old)
	if noError(t, err); sink.Close() == nil {
		t.Error("an old state was accepted as that of index 900")
	}
	noError(t, s.close())
	if got, err := tryOpen(t, dir); err != nil || !maps.Equal(got, want) {
		t.Errorf("afterwards: %v, %v", got, err)
	}
}

func TestRunningNodeReplacesDamagedFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLabIn(t, t.TempDir(), 1, 1)
		m := l.all[0]
		log := filepath.Join(m.dir, "log.db")
		for name, damage := range map[string]func(){
			"the last entry":              func() { l.write("MARK"); overwrite(t, log, "MARK", false) },
			"the last page, then a write": func() { l.write("TAIL"); overwrite(t, log, "TAIL", true); l.write("next") },
			"an old page":                 func() { l.write("PAGE"); l.flood(); overwrite(t, log, "PAGE", true) },
			"the term":                    func() { overwrite(t, log, "CurrentTerm", false) },
			"no log":                      func() { noError(t, os.Remove(log)) },
			"the state":                   func() { overwrite(t, m.snapshotFile(stateFileName), "first", false) },
			"the metadata":                func() { overwrite(t, m.snapshotFile(metaFileName), "ID", false) },
			"no snapshot":                 func() { noError(t, os.RemoveAll(m.snapshotFile(""))) },
		} {
			l.write(name)
			noError(t, m.raft.Snapshot().Error())
			damage()
			pause(scrubInterval + time.Second)
			if got, err := tryOpen(t, copyDir(t, m.dir)); err != nil || m.Damage() != nil || !maps.Equal(got, m.m.all()) {
				t.Fatalf("%s: open: %v; damage: %v", name, err, m.Damage())
			}
		}
		snapshots := filepath.Join(m.dir, "snapshots")
		noError(t, errors.Join(os.RemoveAll(snapshots), os.WriteFile(snapshots, nil, 0o600)))
		if pause(scrubInterval); m.Damage() == nil {
			t.Error("a failed repair is not reported")
		}
		noError(t, os.Remove(snapshots))
		pause(scrubInterval)
		noError(t, m.Damage())
	})
}

func TestNodeJoinsDespiteABadEntryOnEachVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLabIn(t, t.TempDir(), 1, 3)
		behind := l.add("d", t.TempDir())
		noError(t, l.leader().AddStandby(t.Context(), "d", "d:raft"))
		l.settle()
		if !behind.IsCopy() {
			t.Error("a new node is no copy")
		}
		confirmed, _ := behind.m.Applied()
		if noError(t, behind.ConfirmCopy(confirmed)); behind.IsCopy() {
			t.Error("a confirmed node is a copy")
		}
		behind.end(t)
		l.all = l.all[:3]
		for _, m := range l.all {
			l.write("MARK" + m.id)
		}
		l.flood()
		for _, m := range l.all {
			overwrite(t, filepath.Join(m.dir, "log.db"), "MARK"+m.id, false)
		}
		pause(2 * appendTimeout) // an append that was read before the damage may be in flight
		l.start(behind)
		l.all = append(l.all, behind)
		l.add("e", t.TempDir())
		noError(t, l.leader().AddStandby(t.Context(), "e", "e:raft"))
		l.equal()
		if noError(t, behind.ConfirmCopy(confirmed)); !behind.IsCopy() {
			t.Error("a node that installed a snapshot is no copy")
		}
		pause(scrubInterval)
		for _, m := range l.all {
			m.end(t)
			l.start(m)
		}
		l.equal()
	})
}

func TestRecoveryFromDamagedFiles(t *testing.T) {
	intact, snapshot, all := stoppedWithSnapshot(t)
	snapshot = strings.TrimPrefix(snapshot, intact)
	for _, tc := range []struct {
		file, text string
		opens      bool
		lost       int
	}{
		{"log.db", "covered", true, 0},
		{"log.db", "middle", false, 2},
		{"log.db", "behind", false, 1},
		{filepath.Join(snapshot, metaFileName), "Index", false, 0},
		{filepath.Join(snapshot, stateFileName), "covered", false, 0},
	} {
		dir, machine := copyDir(t, intact), inspectingLedger{newLedger()}
		overwrite(t, filepath.Join(dir, tc.file), tc.text, false)
		if _, err := tryOpen(t, dir); (err == nil) != tc.opens {
			t.Errorf("%v: open: %v", tc, err)
		}
		r, err := Recover(Options{NodeID: "a", Dir: dir, Machine: machine, Logger: discard})
		noError(t, err)
		lost, readable := r.Lost()
		_, err = r.Apply([]byte("recovered"))
		noError(t, errors.Join(err, r.Commit("a:raft"), r.Close()))
		kept, _ := filepath.Glob(filepath.Join(dir, "log.db.before-*"))
		got, err := tryOpen(t, dir)
		if err != nil || int(lost) != tc.lost || len(readable) != max(0, tc.lost-1) || len(got) != len(all)+1-tc.lost || len(kept) != min(1, tc.lost) {
			t.Errorf("%v: lost %d with %v, state %v, kept %v, %v", tc, lost, readable, got, kept, err)
		}
	}
}

func FuzzSnapshotMeta(f *testing.F) {
	f.Add("1-2-3", []byte(`{"Version":1,"ID":"1-2-3","Index":2,"Term":1}`))
	f.Fuzz(func(t *testing.T, id string, text []byte) {
		_, named := parseSnapshotName(id)
		if meta, err := parseSnapshotMeta(id, text); named && err == nil && !strings.HasPrefix(id, fmt.Sprintf("%d-%d-", meta.Term, meta.Index)) {
			t.Errorf("%s was accepted as %s", text, id)
		}
	})
}
