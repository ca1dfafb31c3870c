package pull

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"os"

	"loggia/internal/hostfs"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
)

// spool reads a manifest from a stream on the first walk, and from an unlinked temporary file on the second. It does
// not store the root, so walks must start below it. It is not safe for concurrent use.
type spool struct {
	file   *os.File
	w      *bufio.Writer
	stream streamed
	r      *bufio.Reader // set after the first walk
	buf    []byte
}

func newSpool(dir string, stream streamed) (*spool, error) {
	f, err := hostfs.CreateUnlinked(dir, ".manifest-")
	if err != nil {
		return nil, fmt.Errorf("cache manifest: %w", err)
	}
	return &spool{file: f, w: bufio.NewWriterSize(f, 64<<10), stream: stream}, nil
}

func (s *spool) close() { s.file.Close() }

// Node implements manifest.Getter. It returns the next node of the walk.
func (s *spool) Node(ctx context.Context, id chunk.ID) ([]byte, error) {
	if s.r != nil {
		return s.readCached()
	}
	b, err := s.stream.Node(ctx, id)
	if err != nil {
		return nil, err
	}
	var n [4]byte
	binary.LittleEndian.PutUint32(n[:], uint32(len(b)))
	s.w.Write(n[:]) // the next Write reports any error
	if _, err := s.w.Write(b); err != nil {
		return nil, fmt.Errorf("cache manifest: %w", err)
	}
	return b, nil
}

func (s *spool) readCached() ([]byte, error) {
	var n [4]byte
	if _, err := io.ReadFull(s.r, n[:]); err != nil {
		return nil, fmt.Errorf("cached manifest: %w", err)
	}
	size := int(binary.LittleEndian.Uint32(n[:]))
	if size > manifest.MaxNode {
		return nil, fmt.Errorf("cached manifest: %w: node of %d bytes", ErrVerification, size)
	}
	if cap(s.buf) < size {
		s.buf = make([]byte, size)
	}
	if _, err := io.ReadFull(s.r, s.buf[:size]); err != nil {
		return nil, fmt.Errorf("cached manifest: %w", err)
	}
	return s.buf[:size], nil
}

// rewind ends the first walk. The stream must have no more nodes.
func (s *spool) rewind() error {
	if err := s.stream.end(); err != nil {
		return err
	}
	if err := s.w.Flush(); err != nil {
		return fmt.Errorf("cache manifest: %w", err)
	}
	if _, err := s.file.Seek(0, io.SeekStart); err != nil {
		return fmt.Errorf("cache manifest: %w", err)
	}
	s.r = bufio.NewReaderSize(s.file, 64<<10)
	return nil
}
