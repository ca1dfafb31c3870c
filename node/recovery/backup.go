package recovery

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"loggia/fsm/machine"
	"loggia/gallery"
)

// A backup is
//
//	"loggiabk" version:u16 length:u32   the magic, the version of this layout, the length of what follows, big-endian
//	secrets                             JSON
//	digest                              32 bytes: SHA-256 of everything before
//	state                               a snapshot of the machine (fsm/state), which has a digest of its own
const (
	magic      = "loggiabk"
	version    = 1
	maxSecrets = 4 << 10 // bytes
)

// ErrFormat is wrapped by every refusal of a backup, but for those of its state (state.ErrSnapshot).
var ErrFormat = errors.New("invalid or damaged backup")

// Secrets are what the nodes of a cluster know and its state does not say.
type Secrets struct {
	Cluster gallery.ClusterID `json:"cluster"`
	Secret  []byte            `json:"secret"` // unseals the CA's key
	Gossip  []byte            `json:"gossip"` // key of gossip
}

// WriteBackup writes a backup. Whoever has it can be the cluster.
func WriteBackup(w io.Writer, s Secrets, state *machine.Snapshot) error {
	secrets, err := json.Marshal(s)
	if err != nil {
		return err
	}
	head := binary.BigEndian.AppendUint16([]byte(magic), version)
	head = append(binary.BigEndian.AppendUint32(head, uint32(len(secrets))), secrets...)
	sum := sha256.Sum256(head)
	if _, err := w.Write(append(head, sum[:]...)); err != nil {
		return err
	}
	return state.Write(w)
}

// ReadBackup reads a backup whole, and gives its state to m. Errors: ErrFormat, state.ErrSnapshot, or r's.
func ReadBackup(r io.Reader, m *machine.Machine) (Secrets, error) {
	s, err := readSecrets(r)
	if err != nil {
		return s, err
	}
	if err := m.Restore(r); err != nil {
		return s, err
	}
	if c := m.View().Cluster(); c == nil || c.ID != s.Cluster {
		return s, fmt.Errorf("%w: the state does not belong to cluster %s", ErrFormat, s.Cluster)
	}
	return s, nil
}

func readSecrets(r io.Reader) (s Secrets, err error) {
	head := make([]byte, len(magic)+6)
	if _, err := io.ReadFull(r, head); err != nil {
		return s, short(err)
	}
	if !bytes.HasPrefix(head, []byte(magic)) {
		return s, fmt.Errorf("%w: the backup header is missing", ErrFormat)
	}
	if v := binary.BigEndian.Uint16(head[len(magic):]); v != version {
		return s, fmt.Errorf("%w: it has version %d, and this release reads %d", ErrFormat, v, version)
	}
	n := binary.BigEndian.Uint32(head[len(magic)+2:])
	if n > maxSecrets {
		return s, fmt.Errorf("%w: %d bytes of secrets, at most %d", ErrFormat, n, maxSecrets)
	}
	rest := make([]byte, n+sha256.Size)
	if _, err := io.ReadFull(r, rest); err != nil {
		return s, short(err)
	}
	h := sha256.New()
	h.Write(head)
	h.Write(rest[:n])
	if !bytes.Equal(h.Sum(nil), rest[n:]) {
		return s, fmt.Errorf("%w: its secrets are damaged", ErrFormat)
	}
	if err := json.Unmarshal(rest[:n], &s); err != nil {
		return s, fmt.Errorf("%w: %w", ErrFormat, err)
	}
	return s, nil
}

// short tells a file that ends too soon from one that cannot be read.
func short(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: the file is truncated", ErrFormat)
	}
	return err
}

// BackupSource gives backups of a running node. It is safe for use by many goroutines.
type BackupSource struct {
	Secrets Secrets
	Machine *machine.Machine
	// Settle brings the state up to date, as long as that takes no longer than for any read.
	Settle func(ctx context.Context, consistency string) (time.Duration, bool, error)
}

// Backup writes a backup of the state as this node has it now. A cluster without a leader has backups, too.
func (s BackupSource) Backup(ctx context.Context, w io.Writer) error {
	if _, _, err := s.Settle(ctx, "default"); err != nil {
		return err
	}
	state := s.Machine.Snapshot()
	defer state.Release()
	return WriteBackup(w, s.Secrets, state)
}
