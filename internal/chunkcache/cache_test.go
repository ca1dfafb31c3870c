package chunkcache_test

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"loggia/internal/chunkcache"
	"loggia/internal/digest"
)

const block = 4096

// chunk returns one block that is filled with a letter. The tests name chunks by these letters.
func chunk(letter rune) chunkcache.Chunk {
	data := bytes.Repeat([]byte{byte(letter)}, block)
	return chunkcache.Chunk{ID: digest.Of(data), Data: data}
}

func chunks(letters string) (all []chunkcache.Chunk) {
	for _, letter := range letters {
		all = append(all, chunk(letter))
	}
	return all
}

func lengths(letters string) func(func(digest.Digest, uint32)) error {
	return func(add func(digest.Digest, uint32)) error {
		for _, c := range chunks(letters) {
			add(c.ID, block)
		}
		return nil
	}
}

func fileOf(dir string, letter rune) string {
	name := chunk(letter).ID.String()
	return filepath.Join(dir, "chunks", name[:2], name)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, dir string, blocks int64) *chunkcache.Cache {
	t.Helper()
	c, err := chunkcache.Open(t.Context(), dir, blocks*block)
	must(t, err)
	return c
}

// filled returns a cache of 10 blocks whose chunks were last used long ago, in the order of the letters.
func filled(t *testing.T, letters string) (c *chunkcache.Cache, dir string) {
	t.Helper()
	dir = t.TempDir()
	c = open(t, dir, 10)
	must(t, c.Put(t.Context(), chunks(letters)))
	for i, letter := range letters {
		used := time.Date(1999, 1, 1, i, 0, 0, 0, time.UTC)
		must(t, os.Chtimes(fileOf(dir, letter), used, used))
	}
	return c, dir
}

func held(c *chunkcache.Cache) (letters string) {
	for letter := 'a'; letter <= 'z'; letter++ {
		if c.Has(chunk(letter).ID) {
			letters += string(letter)
		}
	}
	return letters
}

func holds(t *testing.T, c *chunkcache.Cache, want string) {
	t.Helper()
	if got := held(c); got != want {
		t.Errorf("the cache holds %q, want %q", got, want)
	}
}

// get reads one chunk, and reports a miss as fs.ErrNotExist.
func get(c *chunkcache.Cache, want chunkcache.Chunk) ([]byte, error) {
	got, err := c.Get([]chunkcache.Ref{{ID: want.ID, Length: block}})
	if got[0] == nil && err == nil {
		err = fs.ErrNotExist
	}
	return got[0], err
}

func TestMissingAndCorruptChunksDoNotAffectTheirBatch(t *testing.T) {
	c, dir := filled(t, "acdef")
	must(t, os.WriteFile(fileOf(dir, 'd'), chunk('x').Data, 0o600))
	var refs []chunkcache.Ref
	for _, one := range chunks("abcdef") {
		refs = append(refs, chunkcache.Ref{ID: one.ID, Length: block})
	}
	got, err := c.Get(refs)
	want := [][]byte{chunk('a').Data, nil, chunk('c').Data, nil, chunk('e').Data, chunk('f').Data}
	if !slices.EqualFunc(got, want, bytes.Equal) || !errors.Is(err, chunkcache.ErrCorrupt) {
		t.Errorf("got other chunks than a, c, e and f, or the wrong error: %v", err)
	}
	holds(t, c, "acef")
}

func TestChunksOutliveTheProcess(t *testing.T) {
	_, dir := filled(t, "a")
	c := open(t, dir, 10)
	if got, err := get(c, chunk('a')); err != nil || !bytes.Equal(got, chunk('a').Data) {
		t.Errorf("got %d bytes, %v", len(got), err)
	}
	if _, err := get(c, chunk('b')); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a miss: %v", err)
	}
}

func TestCorruptChunkIsRemoved(t *testing.T) {
	for name, content := range map[string][]byte{"changed": chunk('x').Data, "truncated": chunk('a').Data[:10], "empty": nil} {
		t.Run(name, func(t *testing.T) {
			c, dir := filled(t, "ab")
			must(t, os.WriteFile(fileOf(dir, 'a'), content, 0o600))
			if got, err := get(c, chunk('a')); got != nil || !errors.Is(err, chunkcache.ErrCorrupt) {
				t.Errorf("got %d bytes, %v", len(got), err)
			}
			holds(t, c, "b")
			must(t, c.Put(t.Context(), chunks("a")))
			_, err := get(c, chunk('a'))
			must(t, err)
		})
	}
}

func TestLeastRecentlyUsedChunksAreEvicted(t *testing.T) {
	c, _ := filled(t, "abcdefghij")
	_, err := get(c, chunk('a'))
	must(t, err)
	must(t, c.Put(t.Context(), chunks("kl")))
	holds(t, c, "adefghijkl")
}

func TestRepeatedChunksTakeNoSpace(t *testing.T) {
	c, _ := filled(t, "abcdefghi")
	must(t, c.Put(t.Context(), chunks("abjjj")))
	holds(t, c, "abcdefghij")
}

func TestOpenShrinksToASmallerLimit(t *testing.T) {
	_, dir := filled(t, "abcdefghij")
	foreign := filepath.Join(dir, "chunks", "notes.txt")
	must(t, os.WriteFile(foreign, nil, 0o600))
	holds(t, open(t, dir, 5), "ghij") // 90% of the limit
	_, err := os.Stat(foreign)
	must(t, err)
}

func TestLimitHoldsAfterDamageToTheUsageFile(t *testing.T) {
	for _, content := range [][]byte{nil, make([]byte, 16)} {
		c, dir := filled(t, "abcdefghij")
		must(t, os.WriteFile(filepath.Join(dir, "usage"), content, 0o600))
		must(t, c.Put(t.Context(), chunks("k")))
		holds(t, c, "bcdefghijk")
	}
}

func TestCacheSurvivesTheDeletionOfItsDirectory(t *testing.T) {
	c, dir := filled(t, "ab")
	must(t, os.RemoveAll(dir))
	must(t, c.Put(t.Context(), chunks("c")))
	holds(t, c, "c")
	must(t, os.RemoveAll(dir))
	pin, err := c.Pin(t.Context(), lengths("a"))
	must(t, err)
	must(t, pin.Close())
}

func TestPinsProtectChunksFromOtherProcesses(t *testing.T) {
	c, dir := filled(t, "abcdefghij")
	pin, err := c.Pin(t.Context(), lengths("ab"))
	must(t, err)
	other := open(t, dir, 10)
	must(t, other.Put(t.Context(), chunks("kl")))
	holds(t, c, "abefghijkl")

	must(t, pin.Close())
	must(t, other.Put(t.Context(), chunks("mn")))
	holds(t, c, "efghijklmn")
	if left, err := os.ReadDir(filepath.Join(dir, "pins")); err != nil || len(left) > 0 {
		t.Errorf("released pins are left: %v, %v", left, err)
	}
}

func TestPinsMustFitTogether(t *testing.T) {
	c, _ := filled(t, "")
	for _, letters := range []string{"abcdefabc", "defghi"} { // repeated and shared chunks count once
		pin, err := c.Pin(t.Context(), lengths(letters))
		must(t, err)
		defer pin.Close()
	}
	if _, err := c.Pin(t.Context(), lengths("j")); !errors.Is(err, chunkcache.ErrFull) || !strings.Contains(err.Error(), "at least 1 MiB") {
		t.Errorf("a pin beyond 90%% of the limit: %v", err)
	}
}

// A disk of 1 TB has 41 million chunks.
func TestPinTakesLittleMemory(t *testing.T) {
	const count = 100_000
	c := chunkcache.At(t.TempDir(), 1<<40)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	pin, err := c.Pin(t.Context(), func(add func(digest.Digest, uint32)) error {
		for i := range count {
			add(digest.Digest{byte(i), byte(i >> 8), byte(i >> 16)}, block)
		}
		return nil
	})
	runtime.ReadMemStats(&after)
	must(t, err)
	must(t, pin.Close())
	if perChunk := (after.TotalAlloc - before.TotalAlloc) / count; perChunk > 16 {
		t.Errorf("allocated %d bytes for each chunk", perChunk)
	}
}

func TestFullCacheScansAgainAfterAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := filled(t, "abcdefghi")
		pin, err := c.Pin(t.Context(), lengths("abcdefghi"))
		must(t, err)
		if err := c.Put(t.Context(), chunks("jk")); !errors.Is(err, chunkcache.ErrFull) {
			t.Errorf("beside the pins: %v", err)
		}
		must(t, pin.Close())
		if err := c.Put(t.Context(), chunks("jk")); !errors.Is(err, chunkcache.ErrFull) {
			t.Errorf("within the minute: %v", err)
		}
		time.Sleep(time.Minute)
		must(t, c.Put(t.Context(), chunks("jk")))
		holds(t, c, "bcdefghijk")
	})
}

func TestConcurrentWritersShareTheLimit(t *testing.T) {
	dir := t.TempDir()
	var writers sync.WaitGroup
	for _, letters := range []string{"abcdefghijklm", "hijklmnopqrst", "nopqrstuvwxyz"} {
		c := open(t, dir, 10)
		writers.Go(func() {
			for _, one := range chunks(letters) {
				if err := c.Put(t.Context(), []chunkcache.Chunk{one}); err != nil {
					t.Error(err)
				}
			}
		})
	}
	writers.Wait()
	c := open(t, dir, 100)
	if len(held(c)) != 10 {
		t.Errorf("the cache holds %q, want 10 chunks", held(c))
	}
	for _, one := range chunks(held(c)) {
		_, err := get(c, one)
		must(t, err)
	}
}
