package consensus

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"loggia/internal/atomicfile"
	"loggia/internal/failure"
)

// The files of a snapshot. Raft writes the first two. Releases up to 0.5.0 neither write nor read the third.
const (
	stateFileName   = "state.bin"
	metaFileName    = "meta.json"
	metaSumFileName = "meta.sha256"
)

// snapshotFiles is a raft.SnapshotStore that verifies the metadata of snapshots. Raft's own store trusts meta.json, and
// uses it unchecked to decide which snapshots to select, send and delete.
type snapshotFiles struct {
	files   *raft.FileSnapshotStore // never deletes a snapshot
	stores  *stores
	machine Machine

	changing sync.Mutex                        // held while snapshots are added, deleted or scrubbed
	newest   atomic.Pointer[raft.SnapshotMeta] // verified; nil if there is none
}

// snapshotVerifier is a Machine whose snapshots have their own index and checksum.
type snapshotVerifier interface {
	SnapshotIndex(io.Reader) (uint64, error)
}

// snapshotName is the name of a snapshot's directory, which repeats its position.
type snapshotName struct {
	Position
	created int64
}

func (n snapshotName) String() string { return fmt.Sprintf("%d-%d-%d", n.Term, n.Index, n.created) }

func parseSnapshotName(id string) (n snapshotName, ok bool) {
	_, err := fmt.Sscanf(id, "%d-%d-%d", &n.Term, &n.Index, &n.created)
	return n, err == nil && n.String() == id
}

func (p Position) compare(q Position) int {
	return cmp.Or(cmp.Compare(p.Term, q.Term), cmp.Compare(p.Index, q.Index))
}

func (s *snapshotFiles) path(id, file string) string {
	return filepath.Join(s.stores.dir, "snapshots", id, file)
}

// names returns the finished snapshots, newest first.
func (s *snapshotFiles) names() (names []snapshotName, err error) {
	entries, err := os.ReadDir(s.path("", ""))
	for _, e := range entries {
		if name, ok := parseSnapshotName(e.Name()); ok {
			names = append(names, name)
		}
	}
	slices.SortFunc(names, func(a, b snapshotName) int { return cmp.Or(b.compare(a.Position), cmp.Compare(b.created, a.created)) })
	return names, err
}

// load verifies the newest snapshot and returns its index, or 0 if there is none.
func (s *snapshotFiles) load() (uint64, error) {
	names, err := s.names()
	if err != nil || len(names) == 0 {
		return 0, err
	}
	meta, err := s.verify(names[0].String())
	if failure.Exhausted(err) {
		return 0, err
	} else if err != nil {
		return 0, fmt.Errorf("%w: %w", err, ErrState)
	}
	s.newest.Store(meta)
	return meta.Index, nil
}

// List implements raft.SnapshotStore. It returns only the newest snapshot, since the log may not reach an older one.
func (s *snapshotFiles) List() ([]*raft.SnapshotMeta, error) {
	if meta := s.newest.Load(); meta != nil {
		return []*raft.SnapshotMeta{meta}, nil
	}
	return nil, nil
}

// Open implements raft.SnapshotStore.
func (s *snapshotFiles) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, content, err := s.open(id)
	if err != nil {
		s.stores.log.suspect()
	}
	return meta, content, err
}

func (s *snapshotFiles) open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	text, err := os.ReadFile(s.path(id, metaFileName))
	if err != nil {
		return nil, nil, err
	}
	meta, err := parseSnapshotMeta(id, text)
	sum, unread := os.ReadFile(s.path(id, metaSumFileName))
	if err == nil && !errors.Is(unread, fs.ErrNotExist) && !bytes.Equal(sum, metaSum(text)) {
		err = cmp.Or(unread, errors.New("it does not match "+metaSumFileName))
	}
	if err != nil {
		return nil, nil, fmt.Errorf("%s is damaged (%w)", s.path(id, metaFileName), err)
	}
	info, err := os.Stat(s.path(id, stateFileName))
	if err != nil {
		return nil, nil, err
	}
	_, content, err := s.files.Open(id) // reads it all and compares the checksum
	if err == nil && info.Size() != meta.Size {
		err = errors.Join(fmt.Errorf("%d bytes instead of %d", info.Size(), meta.Size), content.Close())
	}
	if err != nil {
		return nil, nil, fmt.Errorf("%s does not match %s (%w)", s.path(id, stateFileName), metaFileName, err)
	}
	return meta, content, nil
}

func metaSum(text []byte) []byte { return fmt.Appendf(nil, "%x\n", sha256.Sum256(text)) }

// parseSnapshotMeta decodes a snapshot's meta.json. Some values are stored twice: the position is also in the directory's
// name, and the voters are also in Peers. Comparing them detects damage even in a snapshot without a checksum file.
func parseSnapshotMeta(id string, text []byte) (*raft.SnapshotMeta, error) {
	var meta struct {
		raft.SnapshotMeta
		Peers, CRC []byte // Peers has the addresses of the voters
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&meta); err != nil {
		return nil, err
	}
	if name, _ := parseSnapshotName(id); meta.ID != id || name.Position != (Position{meta.Index, meta.Term}) {
		return nil, fmt.Errorf("ID %q, Term %d and Index %d must match the directory's name", meta.ID, meta.Term, meta.Index)
	}
	if meta.Version != 1 || meta.ConfigurationIndex > meta.Index {
		return nil, fmt.Errorf("its Version %d must be 1, and its ConfigurationIndex %d at most Index",
			meta.Version, meta.ConfigurationIndex)
	}
	for _, server := range meta.Configuration.Servers {
		prefix := string(server.ID) + "@"
		suffrage := raft.Nonvoter
		if bytes.Contains(meta.Peers, []byte(prefix)) {
			suffrage = raft.Voter
		}
		if server.Suffrage != suffrage || !strings.HasPrefix(string(server.Address), prefix) {
			return nil, fmt.Errorf("server %q must match its Address and Peers", server.ID)
		}
	}
	return &meta.SnapshotMeta, nil
}

// verify reads a snapshot, and checks its content against the index in its metadata. The content must not be newer than
// that index, and must include every command up to that index that this node has applied. A leader of an earlier
// release may have sent the snapshot with a wrong index.
func (s *snapshotFiles) verify(id string) (*raft.SnapshotMeta, error) {
	meta, content, err := s.open(id)
	if err != nil {
		return nil, err
	}
	defer content.Close()
	machine, ok := s.machine.(snapshotVerifier)
	if !ok {
		return meta, nil
	}
	index, err := machine.SnapshotIndex(content)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.path(id, stateFileName), err)
	}
	applied, _, err := s.stores.applied.load()
	first, last := s.stores.log.bounds()
	wrong := index > meta.Index
	for i := max(first, index+1); !wrong && i <= min(last, applied.Index, meta.Index); i++ {
		var entry raft.Log
		wrong = s.stores.log.GetLog(i, &entry) == nil && entry.Type == raft.LogCommand
	}
	if wrong {
		return nil, fmt.Errorf("%s has Index %d, but the snapshot holds the state at index %d", s.path(id, metaFileName), meta.Index, index)
	}
	return meta, err
}

// Create implements raft.SnapshotStore.
func (s *snapshotFiles) Create(version raft.SnapshotVersion, index, term uint64, servers raft.Configuration,
	serversIndex uint64, transport raft.Transport) (raft.SnapshotSink, error) {
	sink, err := s.files.Create(version, index, term, servers, serversIndex, transport)
	if err != nil {
		return nil, err
	}
	return &snapshotSink{SnapshotSink: sink, store: s}, nil
}

type snapshotSink struct {
	raft.SnapshotSink
	store  *snapshotFiles
	own    bool // the content is this node's state, not the leader's
	closed bool
}

// Close finishes the snapshot, and verifies it by reading it back. Raft truncates its log only if Close succeeds.
func (k *snapshotSink) Close() error {
	if k.closed {
		return nil
	}
	k.closed = true

	s, id := k.store, k.ID()
	if !k.own {
		if err := s.stores.markCopy(s.machine); err != nil {
			return errors.Join(err, k.Cancel())
		}
	}

	s.changing.Lock()
	defer s.changing.Unlock()
	if err := k.SnapshotSink.Close(); err != nil {
		return err
	}

	text, err := os.ReadFile(s.path(id, metaFileName))
	if err == nil {
		err = atomicfile.WriteStrict(s.path(id, metaSumFileName), metaSum(text))
	}
	meta, damage := s.verify(id)
	if err = cmp.Or(err, damage); err != nil {
		return errors.Join(err, s.remove(id))
	}

	if old := s.newest.Load(); old == nil || (Position{meta.Index, meta.Term}).compare(Position{old.Index, old.Term}) >= 0 {
		s.newest.Store(meta)
		_ = s.prune(meta) // the next scrub tries again, and reports a failure
	}
	return nil
}

// remove deletes a snapshot. It renames the directory first, so that a crash cannot leave a partial snapshot under a
// valid name.
func (s *snapshotFiles) remove(id string) error {
	return errors.Join(os.Rename(s.path(id, ""), s.path(id+".tmp", "")), os.RemoveAll(s.path(id+".tmp", "")))
}

// prune deletes the snapshots that precede the verified one, if they are damaged or exceed the number snapshotsKept.
func (s *snapshotFiles) prune(verified *raft.SnapshotMeta) error {
	names, err := s.names()
	kept := 1
	for _, name := range names {
		id := name.String()
		if id == verified.ID || name.compare(Position{verified.Index, verified.Term}) > 0 {
			continue
		}
		if kept < snapshotsKept {
			if damage := s.check(id); damage == nil || failure.Exhausted(damage) {
				kept++
				continue
			}
		}
		err = errors.Join(err, s.remove(id))
	}
	return err
}

// check compares a snapshot's files with their checksums.
func (s *snapshotFiles) check(id string) error {
	_, content, err := s.open(id)
	if err != nil {
		return err
	}
	return content.Close()
}

// scrub checks the newest snapshot against its checksums. If it is intact, scrub prunes the older ones and returns its index.
func (s *snapshotFiles) scrub() (uint64, error) {
	s.changing.Lock()
	defer s.changing.Unlock()
	meta := s.newest.Load()
	if meta == nil {
		return 0, nil
	}
	if err := s.check(meta.ID); err != nil {
		return 0, err
	}
	return meta.Index, s.prune(meta)
}
