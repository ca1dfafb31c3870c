package pull

import (
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"slices"
	"sync/atomic"

	"loggia/internal/hostfs"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
)

// spool keeps a manifest in an unlinked temporary file for a second walk. The first walk reads the stream through Node.
// The second reads replay, and may run at the same time. The root is not stored, so walks must start below it.
type spool struct {
	file   *os.File
	stream tree
	record []byte        // a node after its length
	size   atomic.Int64  // bytes of complete records in the file
	grown  chan struct{} // signals a change of size
}

const lengthBytes = 4

func newSpool(dir string, stream tree) (*spool, error) {
	f, err := hostfs.CreateUnlinked(dir, ".manifest-")
	if err != nil {
		return nil, fmt.Errorf("cache manifest: %w", err)
	}
	return &spool{file: f, stream: stream, grown: make(chan struct{}, 1)}, nil
}

func (s *spool) close() { s.file.Close() }

// Node implements manifest.Getter. It returns the next node of the stream, and stores it.
func (s *spool) Node(ctx context.Context, id chunk.ID) ([]byte, error) {
	b, err := s.stream.Node(ctx, id)
	if err != nil {
		return nil, err
	}
	s.record = append(binary.LittleEndian.AppendUint32(s.record[:0], uint32(len(b))), b...)
	if _, err := s.file.WriteAt(s.record, s.size.Load()); err != nil {
		return nil, fmt.Errorf("cache manifest: %w", err)
	}
	s.size.Add(int64(len(s.record)))
	select {
	case s.grown <- struct{}{}:
	default:
	}
	return b, nil
}

// replay returns the nodes for the second walk. If the first walk fails, the caller must cancel the second.
func (s *spool) replay() manifest.Getter { return &spoolReader{spool: s} }

type spoolReader struct {
	spool  *spool
	offset int64
	node   []byte
}

// Node implements manifest.Getter. It returns the next stored node, and waits for the first walk if there is none yet.
func (r *spoolReader) Node(ctx context.Context, _ chunk.ID) ([]byte, error) {
	for r.offset >= r.spool.size.Load() {
		select {
		case <-r.spool.grown:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	var length [lengthBytes]byte
	if _, err := r.spool.file.ReadAt(length[:], r.offset); err != nil {
		return nil, fmt.Errorf("cached manifest: %v", err) // not wrapped, since io.EOF would end the walk
	}
	size := int(binary.LittleEndian.Uint32(length[:]))
	if size > manifest.MaxNode {
		return nil, fmt.Errorf("cached manifest: %w: node of %d bytes", ErrVerification, size)
	}
	r.node = slices.Grow(r.node[:0], size)[:size]
	if _, err := r.spool.file.ReadAt(r.node, r.offset+lengthBytes); err != nil {
		return nil, fmt.Errorf("cached manifest: %v", err)
	}
	r.offset += lengthBytes + int64(size)
	return r.node, nil
}
