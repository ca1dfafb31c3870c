package backup

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/config"
	"loggia/node/nodetest"
)

func TestSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, dir := newState(), t.TempDir()
		tx := s.Begin(1, 1, time.Now())
		state.Put(tx, &gallery.Cluster{ID: "0123abcd-0000"})
		foreign := filepath.Join(dir, file{cluster: "ffffffff", time: time.Now(), index: 1, topology: "00000000"}.name())
		if err := errors.Join(tx.Commit(), os.WriteFile(foreign, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		var written atomic.Int32
		var failing atomic.Bool
		start := func() *Scheduler {
			b, err := New(Options{Config: config.Backups{Directory: dir, Interval: time.Hour, Keep: 2}, State: s,
				Log: slog.New(slog.DiscardHandler), Source: source(func() error {
					if failing.Load() {
						return errors.New("broken")
					}
					written.Add(1)
					return nil
				})})
			if err != nil {
				t.Fatal(err)
			}
			go b.Run(t.Context())
			return b
		}
		after := func(d time.Duration, what string, wantWritten int32, wantFiles int) {
			t.Helper()
			<-time.After(d)
			synctest.Wait() // an attempt may be due at the same instant
			if files, _ := os.ReadDir(dir); written.Load() != wantWritten || len(files) != wantFiles+1 {
				t.Fatalf("%s: %d written, files %v", what, written.Load(), files)
			}
		}
		b := start()
		after(61*time.Second, "first start", 1, 1)
		start()
		after(time.Minute, "a second node with the same destination", 1, 1)
		tx = s.Begin(2, 1, time.Now())
		state.Put(tx, &gallery.Region{Name: "east"})
		if err := tx.Commit(); err != nil {
			t.Fatal(err)
		}
		after(time.Minute, "a new region", 2, 2)
		after(time.Hour, "the interval", 3, 2)
		failing.Store(true)
		if after(3*time.Hour, "failures", 3, 2); b.Status().Error == "" || b.Status().Last == 0 {
			t.Errorf("status during failures: %+v", b.Status())
		}
		failing.Store(false)
		if after(2*time.Minute, "a retry", 4, 2); b.Status().Error != "" {
			t.Errorf("status after a retry: %+v", b.Status())
		}
		s.change(t)
		after(pollInterval+time.Second, "a user's change", 5, 2)
		if _, err := os.Stat(foreign); err != nil {
			t.Errorf("another cluster's backup: %v", err)
		}
	})
}

func FuzzFilesOf(f *testing.F) {
	f.Add("loggia-0123abcd-20260101t000000z-7-00000000.backup")
	f.Add("loggia-0123abcd-20260101t000000z-7-00000000-11111111-2222222222222222.backup.age")
	f.Add("loggia-0123abcd-20261301t000000z-99999999999999999999999-00000000.backup")
	f.Fuzz(func(t *testing.T, name string) {
		if files := filesOf("0123abcd", []string{name}); len(files) > 0 && files[0].name() != name {
			t.Errorf("%q would be deleted as %q", name, files[0].name())
		}
	})
}

// source is a Source that writes nothing.
type source func() error

// Verify takes any content for damage.
func (source) Verify(r io.Reader) error {
	if content, _ := io.ReadAll(r); len(content) > 0 {
		return errors.New("wrong checksum")
	}
	return nil
}

func (f source) Backup(context.Context, io.Writer) error { return f() }

// faultyDirectory can damage what is written, and refuse reads.
type faultyDirectory struct {
	directory
	damages, writeOnly atomic.Bool
}

// hungDirectory ignores its context, and lists nothing until it is released.
type hungDirectory struct {
	directory
	released chan struct{}
}

func (d hungDirectory) list(ctx context.Context) ([]string, error) {
	<-d.released
	return d.directory.list(ctx)
}

func (d *faultyDirectory) write(_ context.Context, name string, _ func(io.Writer) error) error {
	var content []byte
	if d.damages.Load() {
		content = []byte("damage")
	}
	return os.WriteFile(filepath.Join(string(d.directory), name), content, 0o600)
}

func (d *faultyDirectory) read(ctx context.Context, name string) (io.ReadCloser, error) {
	if d.writeOnly.Load() {
		return nil, os.ErrPermission
	}
	return d.directory.read(ctx, name)
}

func TestUnusableBackupIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		s, dir := newState(), t.TempDir()
		tx := s.Begin(1, 1, time.Now())
		state.Put(tx, &gallery.Cluster{ID: "0123abcd-0000"})
		must(tx.Commit())
		b, err := New(Options{Config: config.Backups{Directory: dir, Interval: time.Hour, Keep: 1}, State: s,
			Log: slog.New(slog.DiscardHandler), Source: source(nil)})
		must(err)
		d := &faultyDirectory{directory: directory(dir)}
		b.destination = d
		go b.Run(t.Context())
		after := func(wait time.Duration, what string, wantFiles int, wantError bool) (newest string) {
			t.Helper()
			<-time.After(wait)
			synctest.Wait()
			files, _ := filepath.Glob(filepath.Join(dir, "*"))
			if len(files) != wantFiles || (b.Status().Error != "") != wantError {
				t.Fatalf("%s: files %v, status %+v", what, files, b.Status())
			}
			return files[len(files)-1]
		}
		must(os.Remove(after(time.Minute, "the start", 1, false)))
		must(os.WriteFile(after(20*time.Second, "a deletion", 1, false), []byte("damage"), 0o600))
		good := after(20*time.Second, "damage", 2, false)
		d.damages.Store(true)
		if after(2*time.Hour, "damaged writes", 2, true) != good {
			t.Error("a damaged backup pushed the good one out")
		}
		d.damages.Store(false)
		after(2*time.Minute, "a retry", 2, false)
		d.writeOnly.Store(true)
		after(30*time.Minute, "no right to read", 3, true)
		d.writeOnly.Store(false)
		after(2*time.Minute, "the right is back", 3, false)
	})
}

func newScheduler(t *testing.T, s *fakeState, dir string, reads nodetest.Barrier) *Scheduler {
	s.commit(t, func(tx *state.Tx) { state.Put(tx, &gallery.Cluster{ID: "0123abcd-0000"}) })
	b, err := New(Options{Config: config.Backups{Directory: dir, Interval: time.Hour, Keep: 9}, State: s, Reads: reads,
		Log: slog.New(slog.DiscardHandler), Source: source(func() error { return nil })})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestBackupAheadOfTheNode(t *testing.T) {
	for _, cause := range []string{"lag", "partition", "drill"} {
		synctest.Test(t, func(t *testing.T) {
			s, dir := newState(), t.TempDir()
			b := newScheduler(t, s, dir, func(context.Context) error {
				if cause == "partition" {
					return gallery.ErrUnavailable
				}
				if cause == "lag" {
					s.change(t)
				}
				return nil
			})
			go b.Run(t.Context())
			<-time.After(time.Minute + time.Second)
			own := b.Status().Last
			s.change(t)
			ahead := file{cluster: "0123abcd", time: time.Now(), index: s.View().Index() + 1, topology: topologyOf(s.View())}.name()
			if err := os.WriteFile(filepath.Join(dir, ahead), nil, 0o600); err != nil {
				t.Fatal(err)
			}
			<-time.After(pollInterval)
			files, _ := os.ReadDir(dir)
			status := b.Status()
			if len(files) != 2 || (status.Error != "") != (cause == "drill") {
				t.Fatalf("%s: files %v, status %+v", cause, files, status)
			}
			if cause == "drill" && (!strings.Contains(status.Error, ahead) || !strings.HasSuffix(status.Error, "outdated") || status.Last != own) {
				t.Errorf("the status must name the drill's backup, and not count it: %+v", status)
			}
		})
	}
}

func TestHungDestinationIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := hungDirectory{directory(t.TempDir()), make(chan struct{})}
		b := newScheduler(t, newState(), string(d.directory), nil)
		b.destination = d
		go b.Run(t.Context())
		<-time.After(timeout - time.Minute)
		slow := b.Status().Error
		<-time.After(2 * time.Minute)
		hung := b.Status().Error
		close(d.released)
		<-time.After(2 * timeout)
		if back := b.Status().Error; slow != "" || hung == "" || back != "" {
			t.Errorf("errors while slow: %q, while hung: %q, afterwards: %q", slow, hung, back)
		}
	})
}
