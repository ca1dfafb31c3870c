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

	"loggia/cluster/pki"
	"loggia/fsm/machine"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/activity"
	"loggia/node/raftclient"
)

// A backup has this layout, with big-endian numbers:
//
//	"loggiabk" version:u16 length:u32   the magic, the layout version, and the length of secrets
//	secrets                             JSON
//	digest                              32 bytes: SHA-256 of everything before
//	activity                            only in versionWithActivity
//	state                               a snapshot of fsm/state, which has its own digest
const (
	magic      = "loggiabk"
	version    = 1
	maxSecrets = 4 << 10 // bytes
)

// ErrFormat is wrapped by every error about an invalid backup, except that an invalid state gives state.ErrSnapshot.
var ErrFormat = errors.New("invalid or damaged backup")

// Secrets are the cluster's secrets that the nodes keep outside the cluster state.
type Secrets struct {
	Cluster gallery.ClusterID `json:"cluster"`
	Secret  []byte            `json:"secret"` // unseals the CA's key
	Gossip  []byte            `json:"gossip"` // the gossip key
}

// WriteBackup writes a backup. Anyone who has it can impersonate the cluster.
func WriteBackup(w io.Writer, s Secrets, state *machine.Snapshot) error {
	if err := writeSecrets(w, s, version); err != nil {
		return err
	}
	return state.Write(w)
}

func writeSecrets(w io.Writer, s Secrets, layout uint16) error {
	secrets, err := json.Marshal(s)
	if err != nil {
		return err
	}
	head := binary.BigEndian.AppendUint16([]byte(magic), layout)
	head = append(binary.BigEndian.AppendUint32(head, uint32(len(secrets))), secrets...)
	sum := sha256.Sum256(head)
	_, err = w.Write(append(head, sum[:]...))
	return err
}

// ReadBackup reads a backup and restores its state into m. It returns ErrFormat, state.ErrSnapshot or an error of r.
func ReadBackup(r io.Reader, m *machine.Machine) (Secrets, error) {
	return readBackup(r, m, func([]byte) error { return nil })
}

func readBackup(r io.Reader, m *machine.Machine, keepSegment func([]byte) error) (Secrets, error) {
	s, err := readPreamble(r, keepSegment)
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

// InspectBackup verifies a backup's checksums and secrets without loading its state, so it also accepts the backup of a
// newer release. Its errors are those of ReadBackup.
func InspectBackup(r io.Reader) (state.Summary, error) {
	secrets, err := readPreamble(r, func([]byte) error { return nil })
	if err != nil {
		return state.Summary{}, err
	}
	summary, err := state.Inspect(r)
	if err != nil {
		return summary, err
	}
	return summary, secrets.check(summary.Cluster)
}

// VerifyBackup is InspectBackup, but loads the state as a restore by this release would.
func VerifyBackup(r io.Reader) (state.Summary, error) {
	m := machine.New()
	secrets, err := ReadBackup(r, m)
	if err != nil {
		return state.Summary{}, err
	}
	v := m.View()
	summary := state.Summary{Index: v.Index(), Time: v.Meta().Time, Versions: uint64(len(v.AllVersions())), Cluster: v.Cluster()}
	return summary, secrets.check(v.Cluster())
}

// check verifies that a restore can issue a certificate with these secrets.
func (s Secrets) check(c *gallery.Cluster) error {
	if c == nil || c.ID != s.Cluster {
		return fmt.Errorf("%w: the state does not belong to cluster %s", ErrFormat, s.Cluster)
	}
	if _, err := pki.Unseal(c.CACert, c.CAKey, s.Secret); errors.Is(err, pki.ErrSeal) {
		return fmt.Errorf("%w: the secret from the node's node.json does not open the CA key; "+
			"run `loggia doctor`, and back up another node", ErrFormat)
	}
	return nil
}

// readPreamble reads everything before the state.
func readPreamble(r io.Reader, keepSegment func([]byte) error) (s Secrets, err error) {
	head := make([]byte, len(magic)+6)
	if _, err := io.ReadFull(r, head); err != nil {
		return s, short(err)
	}
	if !bytes.HasPrefix(head, []byte(magic)) {
		return s, fmt.Errorf("%w: the backup header is missing", ErrFormat)
	}

	layout := binary.BigEndian.Uint16(head[len(magic):])
	if layout != version && layout != versionWithActivity {
		return s, fmt.Errorf("%w: it has version %d, and this release reads up to %d", ErrFormat, layout, versionWithActivity)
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

	if layout == versionWithActivity {
		return s, readSegments(r, keepSegment)
	}
	return s, nil
}

// short converts an unexpected end of the file to ErrFormat, and returns other read errors unchanged.
func short(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: the file is truncated", ErrFormat)
	}
	return err
}

// BackupSource makes backups of a running node. It is safe for concurrent use.
type BackupSource struct {
	Secrets  Secrets
	Machine  *machine.Machine
	Activity *activity.Log
	Reads    raftclient.ReadBarrier
}

// Verify returns the error of InspectBackup.
func (BackupSource) Verify(r io.Reader) error {
	_, err := InspectBackup(r)
	return err
}

// Backup writes a backup of this node's current state. It also works without a leader.
func (s BackupSource) Backup(ctx context.Context, w io.Writer) error {
	if _, _, err := s.Reads.Barrier(ctx, raftclient.Default); err != nil {
		return err
	}
	if err := s.Secrets.check(s.Machine.View().Cluster()); err != nil {
		return &gallery.Error{Kind: gallery.ErrNotAllowed, Op: "back up", Message: err.Error()}
	}
	state := s.Machine.Snapshot()
	defer state.Release()
	segments := s.Machine.View().ActivitySegments() // read after the snapshot, so none that it needs is newer
	if len(segments) == 0 {
		return WriteBackup(w, s.Secrets, state)
	}
	if err := writeSecrets(w, s.Secrets, versionWithActivity); err != nil {
		return err
	}
	if err := writeSegments(ctx, w, s.Activity, segments); err != nil {
		return err
	}
	return state.Write(w)
}
