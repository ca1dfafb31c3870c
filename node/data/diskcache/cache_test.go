//go:build unix

package diskcache

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"loggia/internal/chunkcache"
	"loggia/internal/digest"
	"loggia/internal/hostfs"
)

const frameSize = 8 << 10

func frameOf(n int) chunkcache.Chunk {
	data := bytes.Repeat([]byte{byte(n)}, frameSize)
	return chunkcache.Chunk{Scope: "a", ID: digest.Of(data), Data: data}
}

func plenty(string) (hostfs.Space, error) { return hostfs.Space{Total: 1 << 40, Free: 1 << 40}, nil }

// start returns a running cache with room for 20 frames.
func start(t *testing.T, dir string, spaceOf func(string) (hostfs.Space, error)) *Cache {
	c := New(Options{Dir: dir, Size: 20 * frameSize, Log: slog.New(slog.DiscardHandler)})
	c.space.SpaceOf = spaceOf
	var running sync.WaitGroup
	running.Go(func() { _ = c.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return c
}

func (c *Cache) fill(from, to int) {
	for n := from; n < to; n++ {
		c.Put(frameOf(n))
	}
	synctest.Wait()
}

func (c *Cache) has(frame chunkcache.Chunk) bool {
	return c.Get([]chunkcache.Ref{frame.Ref()})[0] != nil
}

func filesIn(dir string) []string {
	files, _ := filepath.Glob(filepath.Join(dir, "chunks/*/*"))
	return files
}

func TestFramesStayWithinScopeAndSizeAcrossRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		start(t, dir, plenty).fill(0, 60)
		c, foreign := start(t, dir, plenty), frameOf(59)
		foreign.Scope = "b"
		if n := len(filesIn(dir)); n > 20 || n < 10 || !c.has(frameOf(59)) || c.has(foreign) {
			t.Errorf("%d files; the last frame: %t; in another scope: %t", n, c.has(frameOf(59)), c.has(foreign))
		}
	})
}

func TestDamageIsAMissAndHeals(t *testing.T) {
	for name, damage := range map[string]func(dir string) error{
		"overwritten": func(dir string) error { return os.WriteFile(filesIn(dir)[0], make([]byte, frameSize), 0o600) },
		"truncated":   func(dir string) error { return os.Truncate(filesIn(dir)[0], 1) },
		"deleted":     os.RemoveAll,
	} {
		synctest.Test(t, func(t *testing.T) {
			c := start(t, t.TempDir(), plenty)
			c.fill(1, 2)
			if err := damage(c.o.Dir); err != nil || c.has(frameOf(1)) {
				t.Errorf("%s: a hit, or %v", name, err)
			}
			if c.fill(1, 2); !c.has(frameOf(1)) || c.Err() != nil {
				t.Errorf("%s: not stored again: %v", name, c.Err())
			}
		})
	}
}

func TestFullFileSystemKeepsItsReserveAndTheNewestFrames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, t.TempDir(), func(dir string) (hostfs.Space, error) {
			return hostfs.Space{Total: 100 * frameSize, Free: int64(16+5-len(filesIn(dir))) * frameSize}, nil
		})
		for n := range 12 {
			c.fill(n, n+1)
		}
		if n := len(filesIn(c.o.Dir)); n > 5 || !c.has(frameOf(11)) || c.Err() != nil {
			t.Errorf("%d files in room for 5; the newest frame: %t; %v", n, c.has(frameOf(11)), c.Err())
		}
		if size := c.UsableSize(); size != 5*frameSize {
			t.Errorf("the usable size is %d", size)
		}
	})
}

func TestStuckWritesDelayReadersOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stuck, thaw := context.WithCancel(t.Context())
		c := start(t, t.TempDir(), func(dir string) (hostfs.Space, error) {
			<-stuck.Done()
			return plenty(dir)
		})
		began := time.Now()
		if c.fill(0, 100); time.Since(began) != diskTimeout || !errors.Is(c.Err(), errSlow) || !c.has(frameOf(0)) {
			t.Errorf("after %v: %v", time.Since(began), c.Err())
		}
		thaw()
		if synctest.Wait(); c.Err() != nil {
			t.Error(c.Err())
		}
	})
}

func TestStuckReadIsAMiss(t *testing.T) {
	c := New(Options{Dir: t.TempDir(), Size: 1 << 20, Log: slog.New(slog.DiscardHandler)})
	if err := c.files.Put(t.Context(), []chunkcache.Chunk{frameOf(1)}); err != nil {
		t.Fatal(err)
	}
	file := filesIn(c.o.Dir)[0]
	if err := errors.Join(os.Remove(file), syscall.Mkfifo(file, 0o600)); err != nil {
		t.Fatal(err)
	}
	first := c.has(frameOf(1))
	if first || c.has(frameOf(1)) || c.failures.Load() != 1 || !errors.Is(c.Err(), errSlow) {
		t.Errorf("%d reads timed out: %v", c.failures.Load(), c.Err())
	}
	if err := os.WriteFile(file, frameOf(1).Data, 0o600); err != nil {
		t.Fatal(err)
	}
}
