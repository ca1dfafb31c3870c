package known

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"

	"loggia/diskformat"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
)

// magic starts a manifest file, and recordHead is the length of the header before each node.
const (
	magic      = "loggia known 1\n"
	recordHead = 32 + 4
)

// ErrDamaged is returned for a malformed manifest file.
var ErrDamaged = errors.New("damaged manifest of a local image")

// Manifest is a cached manifest. Its nodes are read on demand, and it keeps no file open.
type Manifest struct {
	root  chunk.ID
	file  io.ReaderAt
	nodes map[chunk.ID]extent
}

// extent is the position of a node in a manifest file.
type extent struct {
	offset int64
	length int
}

// namedFile opens a file for each read, so that other processes can replace or remove it on Windows too.
type namedFile string

func (path namedFile) ReadAt(b []byte, offset int64) (int, error) {
	f, err := os.Open(string(path))
	if err != nil {
		return 0, err
	}
	defer f.Close()
	return f.ReadAt(b, offset)
}

// Open reads the manifest of the file with the given stamp. It returns fs.ErrNotExist if there is none.
func (d Folder) Open(s diskformat.Stamp) (*Manifest, error) {
	f, err := os.Open(d.path(s))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	m, err := parse(f, info.Size())
	if err != nil {
		return nil, err
	}
	m.file = namedFile(f.Name())
	d.used(s)
	return m, nil
}

// parse finds the nodes in a manifest file. It reads only the headers of the records.
func parse(file io.ReaderAt, size int64) (*Manifest, error) {
	if size > maxManifest {
		return nil, fmt.Errorf("%w: it is longer than %d bytes", ErrDamaged, maxManifest)
	}

	var head [recordHead]byte
	if n, _ := file.ReadAt(head[:len(magic)], 0); string(head[:n]) != magic {
		return nil, fmt.Errorf("%w: it does not start with the manifest file header", ErrDamaged)
	}

	m := &Manifest{file: file, nodes: make(map[chunk.ID]extent)}
	for at, count := int64(len(magic)), 0; size-at >= recordHead; count++ {
		if n, err := file.ReadAt(head[:], at); n < recordHead {
			return nil, err
		}
		at += recordHead

		id := chunk.ID(head[:32])
		n := int64(binary.LittleEndian.Uint32(head[32:]))
		switch {
		case n == 0 && at == size:
			m.root = id
			return m, nil
		case n == 0 || n > size-at || n > manifest.MaxNode:
			return nil, fmt.Errorf("%w: a node of %d bytes where %d follow", ErrDamaged, n, size-at)
		case count == maxNodes:
			return nil, fmt.Errorf("%w: it has more than %d nodes", ErrDamaged, maxNodes)
		}

		m.nodes[id] = extent{at, int(n)}
		at += n
	}
	return nil, fmt.Errorf("%w: it is truncated", ErrDamaged)
}

func (m *Manifest) Root() chunk.ID { return m.root }

// Chunks calls fn with every chunk and its guest offset, in address order. It verifies every node against the root.
func (m *Manifest) Chunks(ctx context.Context, fn func(ref chunk.Ref, at int64) error) error {
	root, err := manifest.Open(ctx, m, m.root)
	if err != nil {
		return err
	}
	size := root.Shape().Span
	return manifest.Walk(ctx, m, root, func(span int64, leaf *manifest.Leaf) error {
		at := span * size
		for _, e := range leaf.Entries {
			if !e.Hole() {
				if err := fn(chunk.Ref{ID: e.ID, Length: e.Length}, at); err != nil {
					return err
				}
			}
			at += int64(e.Length)
		}
		return nil
	})
}

// Node implements manifest.Getter.
func (m *Manifest) Node(_ context.Context, id chunk.ID) ([]byte, error) {
	at, ok := m.nodes[id]
	if !ok {
		return nil, fmt.Errorf("%w: node %s is missing", ErrDamaged, id.Short())
	}
	b := make([]byte, at.length)
	if n, err := m.file.ReadAt(b, at.offset); n < len(b) {
		return nil, fmt.Errorf("%w: read node %s: %w", ErrDamaged, id.Short(), err)
	}
	return b, nil
}
