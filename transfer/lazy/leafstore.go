package lazy

import (
	"bytes"
	"container/list"
	"context"
	"errors"
	"os"
	"sync"

	"loggia/internal/hostfs"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
)

const (
	// maxEncodedBytes limits the encoded leaves in memory. Further ones go to a file.
	maxEncodedBytes = 5 << 20
	// maxDecodedChunks limits the decoded leaves in memory to 48 MiB, which describe about 25 GB of data.
	maxDecodedChunks = 1 << 20
)

var errNotStored = errors.New("the leaf has not been fetched")

// leafStore keeps every leaf that has been fetched, so that none is requested twice. It is safe for concurrent use.
type leafStore struct {
	dir                    string // of the file
	maxEncoded, maxDecoded int

	writing  sync.Mutex // held by put; guards inMemory and fileSize
	inMemory int
	fileSize int64

	mu            sync.Mutex
	file          *os.File // unlinked; nil until it is needed
	encoded       map[chunk.ID]encodedLeaf
	decoded       map[int64]*list.Element // by span
	recent        list.List               // of decodedLeaf, the most recently used first
	decodedChunks int
}

// encodedLeaf is in memory if node is set, and otherwise in the file.
type encodedLeaf struct {
	node   []byte
	offset int64
	length int
}

type decodedLeaf struct {
	span    int64
	extents []extent
}

func newLeafStore(dir string) *leafStore {
	return &leafStore{
		dir:        dir,
		maxEncoded: maxEncodedBytes,
		maxDecoded: maxDecodedChunks,
		encoded:    map[chunk.ID]encodedLeaf{},
		decoded:    map[int64]*list.Element{},
	}
}

func (s *leafStore) close() {
	if s.file != nil {
		s.file.Close()
	}
}

func (s *leafStore) has(id chunk.ID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, ok := s.encoded[id]
	return ok
}

// put copies a leaf. If the file cannot be written, the leaf stays in memory, so that reads continue.
func (s *leafStore) put(id chunk.ID, node []byte) {
	s.writing.Lock()
	defer s.writing.Unlock()
	if s.has(id) {
		return
	}
	leaf := encodedLeaf{offset: s.fileSize, length: len(node)}
	if s.inMemory+len(node) <= s.maxEncoded || s.appendToFile(node) != nil {
		leaf.node = bytes.Clone(node)
		s.inMemory += len(node)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.encoded[id] = leaf
}

func (s *leafStore) appendToFile(node []byte) error {
	if s.file == nil {
		file, err := hostfs.CreateUnlinked(s.dir, ".manifest-")
		if err != nil {
			return err
		}
		s.mu.Lock()
		s.file = file
		s.mu.Unlock()
	}
	if _, err := s.file.WriteAt(node, s.fileSize); err != nil {
		return err
	}
	s.fileSize += int64(len(node))
	return nil
}

// Node implements manifest.Getter.
func (s *leafStore) Node(_ context.Context, id chunk.ID) ([]byte, error) {
	s.mu.Lock()
	leaf, ok := s.encoded[id]
	file := s.file
	s.mu.Unlock()
	if !ok {
		return nil, errNotStored
	}
	if leaf.node != nil {
		return leaf.node, nil
	}
	node := make([]byte, leaf.length)
	if n, _ := file.ReadAt(node, leaf.offset); n < len(node) {
		return nil, manifest.ErrDamaged
	}
	return node, nil
}

// extents returns the chunks of a span, which must not be modified. It verifies the leaf whenever it decodes it. It
// returns errNotStored if the leaf must be fetched, also because the file has lost it.
func (s *leafStore) extents(root manifest.Root, sp span) ([]extent, error) {
	if extents := s.recentlyDecoded(sp.Span); extents != nil {
		return extents, nil
	}
	leaf, err := manifest.ReadLeaf(context.Background(), s, root, sp.SpanRef)
	if errors.Is(err, manifest.ErrDamaged) {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.encoded, sp.ID)
		return nil, errNotStored
	}
	if err != nil {
		return nil, err
	}

	extents := make([]extent, 0, sp.Count)
	at := sp.Span * root.Shape().Span
	for _, e := range leaf.Entries {
		if !e.Hole() {
			extents = append(extents, extent{chunk.Ref(e), at})
		}
		at += int64(e.Length)
	}
	s.keepDecoded(decodedLeaf{sp.Span, extents})
	return extents, nil
}

func (s *leafStore) recentlyDecoded(span int64) []extent {
	s.mu.Lock()
	defer s.mu.Unlock()
	element := s.decoded[span]
	if element == nil {
		return nil
	}
	s.recent.MoveToFront(element)
	return element.Value.(decodedLeaf).extents
}

func (s *leafStore) keepDecoded(leaf decodedLeaf) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.decoded[leaf.span] != nil {
		return
	}
	s.decoded[leaf.span] = s.recent.PushFront(leaf)
	s.decodedChunks += len(leaf.extents)
	for s.decodedChunks > s.maxDecoded {
		oldest := s.recent.Remove(s.recent.Back()).(decodedLeaf)
		delete(s.decoded, oldest.span)
		s.decodedChunks -= len(oldest.extents)
	}
}
