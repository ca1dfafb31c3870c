//go:build full

package simulation

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"loggia/blobstore"
	"loggia/blobstore/memory"
	"loggia/internal/digest"
	"loggia/testing/harness/faults"
	"loggia/transfer/chunk"
	"loggia/transfer/codec"
	"loggia/transfer/frame"
	"loggia/transfer/manifest"
	"loggia/transfer/pack"
)

// oracle knows every pack as it was written, and what the versions need. It uses neither an index nor the cluster state.
type oracle struct {
	t       *testing.T
	decoder frame.Decompressor

	mu      sync.Mutex
	stores  []*silentStore
	nodes   map[chunk.ID][]byte
	tables  map[digest.Digest]digest.Digest // by root
	needs   map[string]map[chunk.ID]bool    // by version; only those that the invariant protects
	checked int                             // deletions of packs with a needed chunk
}

// silentStore is a store whose faults give no error, or a misleading one. The oracle's mutex guards its fields.
type silentStore struct {
	*memory.Store
	o     *oracle
	name  string // REGION/STORE
	packs map[string]writtenPack

	hidden  func(key string) bool // false 404s
	cutting *rand.Rand            // cuts bodies
	losing  *rand.Rand            // acknowledges writes without storing them

	breakpoint      *breakpoint
	unknownCapacity bool  // constant
	limit           int64 // if it is not 0, writes fail with refusal once the store holds that many bytes
	refusal         error
	refused         int
}

type writtenPack struct {
	bytes []byte
	dir   *pack.Directory
}

func newOracle(t *testing.T) *oracle {
	decoder, err := codec.NewDecoder(1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(decoder.Close)
	return &oracle{t: t, decoder: decoder, nodes: map[chunk.ID][]byte{}, tables: map[digest.Digest]digest.Digest{},
		needs: map[string]map[chunk.ID]bool{}}
}

func (o *oracle) newStore(name string) *silentStore {
	s := &silentStore{Store: memory.New(time.Now, 1<<40), o: o, name: name, packs: map[string]writtenPack{}}
	o.locked(func() { o.stores = append(o.stores, s) })
	return s
}

func (o *oracle) locked(do func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	do()
}

// kindOf returns the kind of a repository's key, DOMAIN/SLOT/KIND/EPOCH/ID, or "" for any other key.
func kindOf(key string) string {
	if parts := strings.Split(key, "/"); len(parts) == 5 {
		return parts[2]
	}
	return ""
}

func (s *silentStore) Put(ctx context.Context, key string, data []byte) error {
	s.pause(ctx, "put", key)
	s.o.mu.Lock()
	defer s.o.mu.Unlock()
	if s.limit > 0 && s.used() >= s.limit {
		s.refused++
		return fmt.Errorf("put %s: %w", key, s.refusal)
	}
	switch kindOf(key) {
	case "":
		return s.Store.Put(ctx, key, data)
	case "p", "m":
		s.o.learn(s, key, bytes.Clone(data))
	case "v":
		var record struct{ Root, Table digest.Digest }
		if json.Unmarshal(data, &record) == nil {
			s.o.tables[record.Root] = record.Table
		}
	}
	if s.losing != nil && s.losing.IntN(4) == 0 {
		return nil
	}
	return s.Store.Put(ctx, key, data)
}

func (o *oracle) learn(s *silentStore, key string, data []byte) {
	dir, _, err := pack.ParseDirectory(data, int64(len(data)))
	if err != nil {
		o.t.Errorf("%s was written as an invalid pack: %v", key, err)
		return
	}
	s.packs[key] = writtenPack{data, dir}
	for _, f := range dir.Frames {
		if dir.Kind != pack.Nodes {
			break
		}
		plain, err := frame.Decode(nil, data[f.Offset:f.End()], o.decoder)
		if err != nil {
			o.t.Errorf("%s was written with an invalid frame: %v", key, err)
			return
		}
		for _, ref := range f.Chunks {
			o.nodes[ref.ID], plain = plain[:ref.Length], plain[ref.Length:]
		}
	}
}

func (s *silentStore) hides(key string) (hidden bool) {
	s.o.locked(func() { hidden = s.hidden != nil && kindOf(key) != "" && s.hidden(key) })
	return hidden
}

func (s *silentStore) Get(ctx context.Context, key string, off, n int64) (io.ReadCloser, error) {
	s.pause(ctx, "get", key)
	if s.hides(key) {
		return nil, fmt.Errorf("get %s: %w", key, blobstore.ErrNotFound)
	}
	var from blobstore.Store = s.Store
	s.o.locked(func() {
		if s.cutting != nil && kindOf(key) != "" {
			if keep := s.cutting.Int64N(64 << 10); n < 0 || keep < n {
				from = faults.New(from, faults.Rule{Op: faults.Get, Short: true, Keep: keep, Err: blobstore.ErrUnavailable})
			}
		}
	})
	return from.Get(ctx, key, off, n)
}

func (s *silentStore) Stat(ctx context.Context, key string) (blobstore.Info, error) {
	if s.hides(key) {
		return blobstore.Info{}, fmt.Errorf("stat %s: %w", key, blobstore.ErrNotFound)
	}
	return s.Store.Stat(ctx, key)
}

func (s *silentStore) List(ctx context.Context, prefix, after string, fn func(blobstore.Info) error) error {
	s.pause(ctx, "list", prefix)
	return s.Store.List(ctx, prefix, after, func(i blobstore.Info) error {
		if s.hides(i.Key) {
			return nil
		}
		return fn(i)
	})
}

// Delete checks the invariant: no version needs a chunk that is intact only in this object.
func (s *silentStore) Delete(ctx context.Context, key string) error {
	s.pause(ctx, "delete", key)
	o := s.o
	o.mu.Lock()
	defer o.mu.Unlock()
	lost := map[chunk.ID]string{}
	s.eachCopy(key, func(id chunk.ID, intact bool) {
		for version, needs := range o.needs {
			if intact && needs[id] {
				lost[id] = version
			}
		}
	})
	if err := s.Store.Delete(ctx, key); err != nil {
		return err
	}
	if delete(s.packs, key); len(lost) == 0 {
		return nil
	}
	o.checked++
	o.eachCopy(func(_ string, id chunk.ID, intact bool) {
		if intact {
			delete(lost, id)
		}
	})
	for id, version := range lost {
		o.t.Errorf("violated: %s: %s deleted %s, with chunk %s of %s", lastCopy, s.name, key, id.Short(), version)
		break
	}
	return nil
}

const lastCopy property = "the last intact copy of a chunk is never deleted"

// stored returns an object as it is now, or nil.
func (s *silentStore) stored(key string) []byte {
	body, err := s.Store.Get(context.Background(), key, 0, -1)
	if err != nil {
		return nil
	}
	defer body.Close()
	data := bytes.NewBuffer(make([]byte, 0, len(s.packs[key].bytes)+bytes.MinRead))
	_, _ = data.ReadFrom(body) // from memory
	return data.Bytes()
}

// eachCopy reads a pack, and reports for each of its chunks whether its frame and the directory are intact.
func (s *silentStore) eachCopy(key string, fn func(id chunk.ID, intact bool)) {
	p, ok := s.packs[key]
	if !ok {
		return
	}
	now, end := s.stored(key), p.dir.DataSize()
	whole := len(now) == len(p.bytes) && bytes.Equal(now[end:], p.bytes[end:])
	for _, f := range p.dir.Frames {
		intact := whole && bytes.Equal(now[f.Offset:f.End()], p.bytes[f.Offset:f.End()])
		for _, ref := range f.Chunks {
			fn(ref.ID, intact)
		}
	}
}

// repositoryOf names a repository as REGION/STORE/SLOT.
func (s *silentStore) repositoryOf(key string) string {
	return s.name + "/" + strings.Split(key, "/")[1]
}

func (o *oracle) eachCopy(fn func(repository string, id chunk.ID, intact bool)) {
	for _, s := range o.stores {
		for key := range s.packs {
			repository := s.repositoryOf(key)
			s.eachCopy(key, func(id chunk.ID, intact bool) { fn(repository, id, intact) })
		}
	}
}

// Node implements manifest.Getter.
func (o *oracle) Node(_ context.Context, id chunk.ID) ([]byte, error) {
	if node, ok := o.nodes[id]; ok {
		return node, nil
	}
	return nil, fmt.Errorf("node %s was never written", id.Short())
}

// chunksOf returns the chunks and tree nodes of a disk.
func (o *oracle) chunksOf(root digest.Digest) map[chunk.ID]bool {
	ids := map[chunk.ID]bool{}
	err := manifest.ReachDisk(context.Background(), o, root, o.tables[root], manifest.Visitor{
		Enter: func(id chunk.ID) (bool, error) { ids[id] = true; return true, nil },
		Leaf: func(l *manifest.Leaf) error {
			for _, ref := range l.Distinct() {
				ids[ref.ID] = true
			}
			return nil
		}})
	if err != nil {
		o.t.Error(err)
	}
	return ids
}
