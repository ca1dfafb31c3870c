package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
)

// Reader reads one stream, record by record, into the caller's buffer. It never reads past the end record, so streams
// can be concatenated. It is not safe for concurrent use.
type Reader struct {
	// Grow, if set, is called when a record does not fit in the current buffer. It returns a replacement of at least n
	// bytes, where n is at most MaxRecord.
	Grow func(n int) ([]byte, error)

	r       io.Reader
	buf     []byte
	own     bool // the Reader allocates buf itself
	head    [recordHeaderSize]byte
	begun   bool
	records uint64
	bytes   uint64
	err     error

	refs  []chunk.Ref
	ids   []chunk.ID
	spans []manifest.SpanRef
}

// NewReader returns a Reader that reads from r into buf. The size of buf limits the records: MaxRecord fits all of
// them, and Next rejects a buffer below MinBuffer unless Grow is set. If buf is nil, the Reader allocates as needed, up to
// MinBuffer.
func NewReader(r io.Reader, buf []byte) *Reader { return &Reader{r: r, buf: buf, own: buf == nil} }

// SetBuffer makes later calls of Next read into buf. The last record's Data stays in the old buffer.
func (r *Reader) SetBuffer(buf []byte) {
	r.buf = buf
	r.own = false
}

// Next returns the next record. It returns io.EOF after a complete stream, and a *RemoteError if the sender ended it
// with an error. Other errors are ErrTruncated, ErrCorrupt, ErrVersion, ErrLimit or come from the underlying reader.
// All errors are final.
func (r *Reader) Next() (Record, error) {
	if r.err != nil {
		return Record{}, r.err
	}
	rec, err := r.next()
	if err != nil {
		r.err = err
		return Record{}, err
	}
	return rec, nil
}

func (r *Reader) next() (Record, error) {
	if !r.own && r.Grow == nil && len(r.buf) < MinBuffer {
		return Record{}, fmt.Errorf("%w: buffer of %d bytes, want at least %d", ErrLimit, len(r.buf), MinBuffer)
	}
	if err := r.begin(); err != nil {
		return Record{}, err
	}

	if err := r.readFull(r.head[:]); err != nil {
		return Record{}, err
	}
	k := Kind(r.head[0])
	n := binary.LittleEndian.Uint32(r.head[4:])
	if r.head[1]|r.head[2]|r.head[3] != 0 {
		return Record{}, fmt.Errorf("%w: reserved bytes of a %s record are set", ErrCorrupt, k)
	}
	if err := checkLength(k, int64(n)); err != nil {
		return Record{}, err
	}

	if err := r.ensureSpace(k, int(n)); err != nil {
		return Record{}, err
	}
	b := r.buf[:n:n]
	if err := r.readFull(b); err != nil {
		return Record{}, err
	}

	rec, err := r.parse(k, b)
	r.records++
	r.bytes += uint64(n)
	return rec, err
}

func (r *Reader) ensureSpace(k Kind, n int) error {
	if r.own && n > len(r.buf) {
		r.buf = make([]byte, min(max(n, 2*len(r.buf)), MinBuffer))
	}
	if n > len(r.buf) && r.Grow != nil {
		buf, err := r.Grow(n)
		if err != nil {
			return fmt.Errorf("buffer for a %s record of %d bytes: %w", k, n, err)
		}
		r.buf = buf
	}
	if n > len(r.buf) {
		return fmt.Errorf("%w: %s record of %d bytes, buffer of %d", ErrLimit, k, n, len(r.buf))
	}
	return nil
}

func (r *Reader) begin() error {
	if r.begun {
		return nil
	}
	var h [HeaderSize]byte
	if err := r.readFull(h[:]); err != nil {
		return err
	}
	if string(h[:4]) != magic || h[5]|h[6]|h[7] != 0 {
		return fmt.Errorf("%w: no stream header", ErrCorrupt)
	}
	if h[4] != Version {
		return fmt.Errorf("%w %d", ErrVersion, h[4])
	}
	r.begun = true
	return nil
}

// readFull fills b, or returns ErrTruncated if the stream ends first.
func (r *Reader) readFull(b []byte) error {
	if _, err := io.ReadFull(r.r, b); err != nil {
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return fmt.Errorf("%w after %d records", ErrTruncated, r.records)
		}
		return fmt.Errorf("read record: %w", err)
	}
	return nil
}

// checkLength validates a record's length before its payload is read.
func checkLength(k Kind, n int64) error {
	var low, high, unit int64 = 1, MaxRecord, 1
	switch k {
	case KindFrame:
		low = 4 + 1
	case KindNode:
		high = MaxNode
	case KindLeaf:
		low, high = 8+1, 8+MaxNode
	case KindChunks, KindMissing:
		high = MaxIDs * digest.Size
		unit = digest.Size
	case KindSpans:
		high = MaxSpans * spanSize
		unit = spanSize
	case KindError:
		low, high = 2, 1+maxCode+MaxText
	case KindEnd:
		low, high = endSize, endSize
	case KindStore:
		low, high = storeSize+1, storeSize+MaxOrigin+MaxCA
	case KindRange:
		low = rangeSize + 1 + rangeFrameSize
	default:
		return fmt.Errorf("%w: %s", ErrCorrupt, k)
	}

	if n > high {
		return fmt.Errorf("%w: %s record of %d bytes", ErrLimit, k, n)
	}
	if n < low || n%unit != 0 {
		return fmt.Errorf("%w: %s record of %d bytes", ErrCorrupt, k, n)
	}
	return nil
}

func (r *Reader) parse(k Kind, b []byte) (Record, error) {
	switch k {
	case KindFrame:
		return r.frame(b)
	case KindNode:
		return Record{Kind: k, Data: b}, nil
	case KindLeaf:
		span := binary.LittleEndian.Uint64(b)
		if span >= 1<<63 {
			return Record{}, fmt.Errorf("%w: leaf of span %d", ErrCorrupt, span)
		}
		return Record{Kind: k, Span: int64(span), Data: b[8:]}, nil
	case KindChunks, KindMissing:
		r.ids = r.ids[:0]
		for ; len(b) > 0; b = b[digest.Size:] {
			r.ids = append(r.ids, chunk.ID(b[:digest.Size]))
		}
		return Record{Kind: k, IDs: r.ids}, nil
	case KindSpans:
		return r.spanList(b)
	case KindError:
		return Record{}, parseError(b)
	case KindStore:
		return parseStore(b)
	case KindRange:
		return parseRange(b)
	default:
		return Record{}, r.end(b)
	}
}

func (r *Reader) frame(b []byte) (Record, error) {
	n := binary.LittleEndian.Uint32(b)
	if n > MaxRefs {
		return Record{}, fmt.Errorf("%w: frame of %d chunks", ErrLimit, n)
	}
	refs := b[4:]
	size := int(n) * refSize
	if len(refs) <= size {
		return Record{}, fmt.Errorf("%w: frame record of %d bytes holds %d chunks and no frame", ErrCorrupt, len(b), n)
	}
	r.refs = appendRefs(r.refs[:0], refs[:size])
	return Record{Kind: KindFrame, Refs: r.refs, Data: refs[size:]}, nil
}

func appendRefs(to []chunk.Ref, b []byte) []chunk.Ref {
	to = slices.Grow(to, len(b)/refSize)
	for ; len(b) > 0; b = b[refSize:] {
		to = append(to, chunk.Ref{ID: chunk.ID(b[:digest.Size]), Length: binary.LittleEndian.Uint32(b[digest.Size:])})
	}
	return to
}

func (r *Reader) spanList(b []byte) (Record, error) {
	le := binary.LittleEndian
	r.spans = r.spans[:0]
	for ; len(b) > 0; b = b[spanSize:] {
		span := le.Uint64(b)
		bytes := le.Uint64(b[8+digest.Size:])
		count := le.Uint64(b[16+digest.Size:])
		if span|bytes|count >= 1<<63 {
			return Record{}, fmt.Errorf("%w: span %d of %d bytes and %d chunks", ErrCorrupt, span, bytes, count)
		}
		r.spans = append(r.spans, manifest.SpanRef{
			Span: int64(span),
			ID:   chunk.ID(b[8 : 8+digest.Size]),
			Sums: manifest.Sums{Bytes: int64(bytes), Count: int64(count)},
		})
	}
	return Record{Kind: KindSpans, Spans: r.spans}, nil
}

func parseError(b []byte) error {
	n := int(b[0])
	if n == 0 || n > maxCode || len(b)-1 < n || len(b)-1-n > MaxText {
		return fmt.Errorf("%w: error record with a code of %d bytes", ErrCorrupt, n)
	}
	return &RemoteError{Code: string(b[1 : 1+n]), Text: string(b[1+n:])}
}

func parseStore(b []byte) (Record, error) {
	life := binary.LittleEndian.Uint32(b)
	n := int(binary.LittleEndian.Uint16(b[4:]))
	b = b[storeSize:]
	originFits := n > 0 && n <= MaxOrigin && n <= len(b)
	if !originFits || len(b)-n > MaxCA {
		return Record{}, fmt.Errorf("%w: store with an origin of %d bytes", ErrCorrupt, n)
	}
	return Record{Kind: KindStore, Store: Store{Origin: string(b[:n]), CA: string(b[n:]), Life: time.Duration(life) * time.Second}}, nil
}

func parseRange(b []byte) (Record, error) {
	le := binary.LittleEndian
	off, n := le.Uint64(b), int(le.Uint16(b[8:]))
	b = b[rangeSize:]
	pathFits := n > 0 && n <= MaxPath && n <= len(b)
	if off >= 1<<63 || !pathFits {
		return Record{}, fmt.Errorf("%w: range at %d with a path of %d bytes", ErrCorrupt, off, n)
	}
	out := Range{Path: string(b[:n]), Offset: int64(off)}
	for b = b[n:]; len(b) > 0; {
		if len(b) < rangeFrameSize {
			return Record{}, fmt.Errorf("%w: range ends within a frame", ErrCorrupt)
		}
		f := RangeFrame{Stored: le.Uint32(b)}
		refs := le.Uint32(b[4:])
		b = b[rangeFrameSize:]
		if f.Stored == 0 || f.Stored > MaxRecord || refs > MaxRefs || int(refs)*refSize > len(b) {
			return Record{}, fmt.Errorf("%w: frame of %d bytes and %d chunks in a range", ErrCorrupt, f.Stored, refs)
		}
		f.Refs = appendRefs(nil, b[:int(refs)*refSize])
		b = b[int(refs)*refSize:]
		out.Frames = append(out.Frames, f)
	}
	if len(out.Frames) == 0 || out.Offset+out.Length() < 0 {
		return Record{}, fmt.Errorf("%w: range of %d frames at %d", ErrCorrupt, len(out.Frames), off)
	}
	return Record{Kind: KindRange, Range: out}, nil
}

// end checks the counts in the end record, and returns io.EOF if they match.
func (r *Reader) end(b []byte) error {
	records := binary.LittleEndian.Uint64(b)
	bytes := binary.LittleEndian.Uint64(b[8:])
	if records != r.records || bytes != r.bytes {
		return fmt.Errorf("%w: %d records of %d bytes, the end says %d of %d", ErrCorrupt, r.records, r.bytes, records, bytes)
	}
	return io.EOF
}
