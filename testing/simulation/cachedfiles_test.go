//go:build full

package simulation

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/blobstore"
	"loggia/internal/digest"
	"loggia/transfer/index"
	"loggia/transfer/pack"
	"loggia/transfer/serve/servetest"
)

const contained property = "a fault in a node's cache never reaches a store"

// Every cached segment changes before each publish and before a purge, which both merge segments.
func TestCachedSegmentsRot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRot(t, 2)
		s.prepare()
		changed := 0
		afterRot := func(work func() error) {
			for _, m := range s.nodes {
				for _, path := range cachedSegments(m) {
					s.flipCachedBit(path, s.offsetInChunkID)
					changed++
				}
			}
			err := work()
			<-time.After(5 * time.Second)
			s.checkStoredSegments()
			s.require(err)
		}
		for range 6 {
			afterRot(func() error { return s.publish(servetest.Solid(s.r, 256<<10), "a", true) })
		}
		s.delete()
		afterRot(func() error { s.collectAll(true); return nil })
		if changed == 0 {
			t.Fatal("no node had a cached segment")
		}
		s.settle()
	})
}

func cachedSegments(m *machine) []string {
	paths, _ := filepath.Glob(filepath.Join(m.conf.Data, "cache", "*", "*", "*", strings.Repeat("[0-9a-f]", 2*digest.Size)))
	return paths
}

// damageSegments checks what earlier faults have caused. It then corrupts, truncates or deletes some of the segments in a
// running node's index cache.
func (s *rot) damageSegments() {
	s.checkStoredSegments()
	m := s.nodes[s.disks.IntN(len(s.nodes))]
	for _, path := range cachedSegments(m) { // any of them may be pruned meanwhile
		switch s.disks.IntN(12) {
		case 0, 1:
			s.flipCachedBit(path, s.offsetInChunkID)
		case 2, 3:
			s.flipCachedBit(path, func(b []byte) int { return s.disks.IntN(len(b)) })
		case 4:
			_ = os.Truncate(path, s.disks.Int64N(100))
		case 5:
			_ = os.Remove(path)
		default:
			continue
		}
		s.note("FAULT: %s has a bad cached segment", m.name)
	}
}

// offsetInChunkID picks a byte whose change leaves a segment well-formed, if it still is.
func (s *rot) offsetInChunkID(segment []byte) (at int) {
	_ = eachEntry(segment, func(p index.Pack, dir *pack.Directory) error {
		if p.Kind == pack.Data {
			at = bytes.Index(segment, dir.Frames[0].Chunks[0].ID[:]) + s.disks.IntN(digest.Size)
		}
		return nil
	})
	return at
}

// flipCachedBit changes a file as a failing disk does: its size and its time stay.
func (s *rot) flipCachedBit(path string, pick func([]byte) int) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return
	}
	defer f.Close()
	info, err := f.Stat()
	s.require(err)
	if info.Size() == 0 {
		return
	}
	b := make([]byte, info.Size())
	_, readErr := f.ReadAt(b, 0)
	at := pick(b)
	_, err = f.WriteAt([]byte{b[at] ^ 1<<s.disks.IntN(8)}, int64(at))
	s.require(errors.Join(readErr, err))
	_ = os.Chtimes(path, info.ModTime(), info.ModTime())
}

func eachEntry(segment []byte, fn func(index.Pack, *pack.Directory) error) error {
	parsed, err := index.Open(bytes.NewReader(segment), int64(len(segment)))
	if err != nil {
		return err
	}
	return parsed.Packs(fn)
}

// checkStoredSegments verifies the segments of all stores, except those that damageIndex has zeroed.
func (s *rot) checkStoredSegments() {
	for _, store := range s.o.stores {
		err := store.Store.List(s.t.Context(), "", "", func(i blobstore.Info) error {
			if kindOf(i.Key) != "i" {
				return nil
			}
			var b []byte
			s.o.locked(func() { b = store.stored(i.Key) })
			if len(bytes.Trim(b, "\x00")) == 0 {
				return nil
			}
			if !strings.HasSuffix(i.Key, digest.Of(b).String()) {
				return fmt.Errorf("%s does not match its digest", i.Key)
			}
			return eachEntry(b, func(p index.Pack, dir *pack.Directory) error {
				if !p.Matches(dir) {
					return fmt.Errorf("%s describes pack %s wrongly", i.Key, p.ID.Short())
				}
				return nil
			})
		})
		if err != nil {
			s.t.Fatalf("violated: %s: %s: %v", contained, store.name, err)
		}
	}
}
