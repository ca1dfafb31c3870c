package bundle

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"

	"loggia/transfer/wire"
)

// Reader reads one bundle. Call either Check or Load, once.
type Reader struct {
	// Description and Disks come from the header, which has been verified.
	Description []byte
	Disks       int

	in     *hashingReader
	loaded []*records
}

type hashingReader struct {
	from   io.Reader
	sum    hash.Hash
	offset int64
}

func (h *hashingReader) Read(b []byte) (int, error) {
	n, err := h.from.Read(b)
	h.sum.Write(b[:n])
	h.offset += int64(n)
	return n, err
}

// NewReader reads the header. Errors: ErrFormat, ErrVersion, ErrTruncated, ErrCorrupt, or those of from.
func NewReader(from io.Reader) (_ *Reader, err error) {
	r := &Reader{in: &hashingReader{from: bufio.NewReaderSize(from, 256<<10), sum: sha256.New()}}
	if r.Disks, r.Description, err = readHeader(r.in); err != nil {
		return nil, err
	}
	return r, nil
}

// Size returns the number of bytes read so far.
func (r *Reader) Size() int64 { return r.in.offset }

// Check reads the rest of the bundle and verifies its structure and checksum. It keeps nothing.
// Errors: ErrTruncated, ErrCorrupt, or those of the input and ctx.
func (r *Reader) Check(ctx context.Context) error {
	return r.scan(ctx, func(int, wire.Record, int64) error { return nil })
}

// Load is like Check, and also indexes the bundle for Disk. If file is not nil, it must have the same bytes as the
// input, from offset 0, and stay open. Otherwise the bundle is copied to the Scratch.
func (r *Reader) Load(ctx context.Context, s *Scratch, file io.ReaderAt) error {
	disks := make([]*records, r.Disks)
	for i := range disks {
		disks[i] = s.newRecords(file)
	}
	err := r.scan(ctx, func(disk int, rec wire.Record, offset int64) error {
		if file == nil {
			return disks[disk].spool(rec)
		}
		return disks[disk].index(rec, offset)
	})
	if err == nil {
		r.loaded = disks
	}
	return err
}

func (r *Reader) scan(ctx context.Context, fn func(disk int, rec wire.Record, offset int64) error) error {
	for disk := range r.Disks {
		stream := newRecordReader(r.in)
		for offset := r.in.offset + wire.HeaderSize; ; offset = r.in.offset {
			if err := ctx.Err(); err != nil {
				return err
			}
			rec, err := stream.Next()
			if err == io.EOF {
				break
			}
			if err != nil {
				return r.streamError(err, offset)
			}
			if rec.Kind != wire.KindNode && (rec.Kind != wire.KindFrame || len(rec.Refs) == 0) {
				return corrupt("unexpected %s record at byte %d", rec.Kind, offset)
			}
			if err := fn(disk, rec, offset); err != nil {
				return err
			}
		}
	}
	return r.readTrailer()
}

func (r *Reader) streamError(err error, offset int64) error {
	if _, ok := errors.AsType[*wire.RemoteError](err); ok {
		return corrupt("unexpected error record at byte %d", offset)
	}
	switch {
	case errors.Is(err, wire.ErrTruncated):
		return fmt.Errorf("%w: it ends after %d bytes", ErrTruncated, r.in.offset)
	case errors.Is(err, wire.ErrCorrupt), errors.Is(err, wire.ErrLimit), errors.Is(err, wire.ErrVersion):
		return corrupt("at byte %d: %v", offset, err)
	}
	return err
}

func (r *Reader) readTrailer() error {
	want := r.in.sum.Sum(nil)
	got := make([]byte, sha256.Size)
	if _, err := io.ReadFull(r.in, got); err != nil {
		return truncated(err, fmt.Sprintf("after %d bytes", r.in.offset))
	}
	if !bytes.Equal(got, want) {
		return corrupt("its content does not match its checksum")
	}
	switch _, err := io.ReadFull(r.in, got[:1]); err {
	case io.EOF:
		return nil
	case nil:
		return corrupt("other data follows its end at byte %d", r.in.offset-1)
	default:
		return err
	}
}
