package backup

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/agefile"
	"loggia/internal/agefile/agetest"
	"loggia/node/config"
)

const secretContent = "the cluster's secret"

// secretSource writes secretContent, and counts its backups.
type secretSource struct {
	written atomic.Int32
	wrong   atomic.Bool
}

func (s *secretSource) Backup(_ context.Context, w io.Writer) error {
	s.written.Add(1)
	content := secretContent
	if s.wrong.Load() {
		content = "garbage"
	}
	_, err := io.WriteString(w, content)
	return err
}

func (*secretSource) Verify(r io.Reader) error {
	if content, err := io.ReadAll(r); err != nil || string(content) != secretContent {
		return errors.New("wrong checksum")
	}
	return nil
}

// sharedDirectory is the destination of several nodes, or of one node that restarts.
type sharedDirectory struct {
	t      *testing.T
	path   string
	state  *fakeState
	source secretSource
}

func newSharedDirectory(t *testing.T) *sharedDirectory {
	d := &sharedDirectory{t: t, path: t.TempDir(), state: newState()}
	d.state.commit(t, func(tx *state.Tx) { state.Put(tx, &gallery.Cluster{ID: "0123abcd-0000"}) })
	return d
}

func (d *sharedDirectory) start(keep int, recipients ...string) (_ *Scheduler, stop func()) {
	c := config.Backups{Directory: d.path, Interval: time.Hour, Keep: keep}
	if len(recipients) > 0 {
		c.Encryption = &config.BackupEncryption{Recipients: recipients}
	}
	s, err := New(Options{Self: "a", Config: c, TempDir: d.t.TempDir(), State: d.state, Source: &d.source, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		d.t.Fatal(err)
	}
	ctx, stop := context.WithCancel(d.t.Context())
	go s.Run(ctx)
	return s, stop
}

// expect waits, checks the counts, and returns the paths of the encrypted files, oldest first.
func (d *sharedDirectory) expect(wait time.Duration, what string, written int32, plain, encrypted int) []string {
	d.t.Helper()
	<-time.After(wait)
	synctest.Wait()
	all, _ := filepath.Glob(filepath.Join(d.path, "*"))
	found, _ := filepath.Glob(filepath.Join(d.path, "*.backup.age"))
	if d.source.written.Load() != written || len(found) != encrypted || len(all) != plain+encrypted {
		d.t.Fatalf("%s: %d written, files %v", what, d.source.written.Load(), all)
	}
	return found
}

func opensWith(path, private string) bool {
	data, _ := os.ReadFile(path)
	keys, _ := agefile.ParseIdentities([]byte(private))
	content, encrypted, err := agefile.Open(bytes.NewReader(data), keys...)
	return err == nil && encrypted && new(secretSource).Verify(content) == nil && !bytes.Contains(data, []byte(secretContent))
}

func TestEncryptedBackups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newSharedDirectory(t)
		first, firstPrivate := agetest.NewKey()
		second, secondPrivate := agetest.NewKey()
		_, stop := d.start(2)
		d.expect(time.Minute, "before encryption", 1, 1, 0)
		stop()
		_, stop = d.start(2, first)
		files := d.expect(time.Minute, "a fresh plain backup does not count", 2, 1, 1)
		if !opensWith(files[0], firstPrivate) {
			t.Fatal("the recipient cannot open the backup")
		}
		stop()
		_, stop = d.start(2, first)
		d.expect(time.Hour-2*time.Minute, "a restarted node verifies the file without a key", 2, 1, 1)
		files = d.expect(time.Hour+3*time.Minute, "the plain backup is pruned", 4, 0, 2)

		data, _ := os.ReadFile(files[1])
		data[len(data)-1] ^= 1
		if err := os.WriteFile(files[1], data, 0o600); err != nil {
			t.Fatal(err)
		}
		d.expect(11*time.Minute, "a damaged backup is replaced, and not counted", 5, 0, 3)
		stop()
		if err := os.Remove(files[1]); err != nil {
			t.Fatal(err)
		}

		s, _ := d.start(2, second)
		files = d.expect(time.Minute, "another recipient", 6, 0, 2)
		if !opensWith(files[1], secondPrivate) || opensWith(files[1], firstPrivate) {
			t.Error("the newest backup is not for the new recipient alone")
		}
		d.expect(time.Hour, "the backups of the earlier recipient are pruned", 7, 0, 2)
		d.source.wrong.Store(true)
		d.state.change(t)
		if d.expect(10*time.Second, "wrong content", 8, 0, 2); s.Status().Error == "" {
			t.Error("a backup that cannot be restored counts as a success")
		}
	})
}

func TestNodesWithDifferentRecipientsShareADestination(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newSharedDirectory(t)
		public, _ := agetest.NewKey()
		d.start(1)
		d.expect(time.Minute, "the first node", 1, 1, 0)
		d.start(1, public)
		d.expect(30*time.Minute, "neither deletes the other's only backup", 2, 1, 1)
		d.expect(time.Hour, "the next interval", 4, 1, 1)
	})
}
