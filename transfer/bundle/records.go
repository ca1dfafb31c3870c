package bundle

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"

	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/wire"
)

// streamHeader is put before a single record, so that a wire.Reader can read it from the middle of a file.
const streamHeader = "LgWr\x01\x00\x00\x00"

// records finds the node and frame records of one disk by node id or chunk id.
type records struct {
	scratch       *Scratch
	file          io.ReaderAt // holds the records; nil means the scratch file
	nodes, chunks table
}

func (s *Scratch) newRecords(file io.ReaderAt) *records {
	return &records{scratch: s, file: file, nodes: s.newTable(), chunks: s.newTable()}
}

// newRecordReader returns a reader that allocates its buffer as needed, so it accepts records of any valid size.
func newRecordReader(r io.Reader) *wire.Reader {
	in := wire.NewReader(r, nil)
	in.Grow = func(n int) ([]byte, error) { return make([]byte, n), nil }
	return in
}

// spool copies a record to the scratch file and indexes it.
func (r *records) spool(rec wire.Record) (err error) {
	var b bytes.Buffer
	if rec.Kind == wire.KindNode {
		err = wire.NewWriter(&b).Node(rec.Data)
	} else {
		err = wire.NewWriter(&b).Frame(rec.Refs, rec.Data)
	}
	if err != nil {
		return err
	}
	offset, err := r.scratch.append(b.Bytes()[wire.HeaderSize:])
	if err != nil {
		return err
	}
	return r.index(rec, offset)
}

// putNode stores a manifest node unless it is already stored. It is a manifest.PutFunc.
func (r *records) putNode(_ context.Context, id chunk.ID, node []byte) error {
	if _, ok, err := r.nodes.get(id); ok || err != nil {
		return err
	}
	return r.spool(wire.Record{Kind: wire.KindNode, Data: node})
}

func (r *records) index(rec wire.Record, offset int64) error {
	if rec.Kind == wire.KindNode {
		_, err := r.nodes.add(chunk.Hash(rec.Data), offset)
		return err
	}
	for _, ref := range rec.Refs {
		if _, err := r.chunks.add(ref.ID, offset); err != nil {
			return err
		}
	}
	return nil
}

func (r *records) read(offset int64) (wire.Record, error) {
	file := r.file
	if file == nil {
		file = r.scratch.file
	}
	rest := io.NewSectionReader(file, offset, math.MaxInt64-offset)
	rec, err := newRecordReader(io.MultiReader(strings.NewReader(streamHeader), rest)).Next()
	if err != nil { // not ErrCorrupt: the record was valid when it was indexed
		return rec, fmt.Errorf("read the record at byte %d again: %v", offset, err)
	}
	return rec, nil
}

// Node implements manifest.Getter. The error for an absent node is errAbsent.
func (r *records) Node(_ context.Context, id chunk.ID) ([]byte, error) {
	offset, ok, err := r.nodes.get(id)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, fmt.Errorf("manifest node %s is %w", id.Short(), errAbsent)
	}
	rec, err := r.read(offset)
	return rec.Data, err
}

var errAbsent = errors.New("missing")

// decoded is the verified chunks of one frame or delta.
type decoded map[chunk.ID][]byte

// decodeFunc decodes the frame or delta of a record, and verifies its chunks against refs.
type decodeFunc func(encoded []byte, refs []chunk.Ref) (decoded, error)

// chunk returns a verified chunk, which the caller must not change. The error for an absent one is errAbsent.
func (r *records) chunk(ref chunk.Ref, decode decodeFunc) ([]byte, error) {
	offset, ok, err := r.chunks.get(ref.ID)
	if err != nil {
		return nil, err
	}
	var chunks decoded
	if ok {
		chunks, err = cached(r.scratch, cacheKey{r, offset}, func() (decoded, int, error) {
			const bytesPerEntry = 128
			rec, err := r.read(offset)
			if err != nil {
				return nil, 0, err
			}
			chunks, err := decode(rec.Data, rec.Refs)
			return chunks, totalLength(rec.Refs) + bytesPerEntry*len(chunks), err
		})
	}
	if err == nil && (ref.Length == 0 || len(chunks[ref.ID]) != int(ref.Length)) {
		err = fmt.Errorf("chunk %s is %w", ref.ID.Short(), errAbsent)
	}
	return chunks[ref.ID], err
}

// decodeFrame is the decodeFunc for records that cannot be deltas.
func (s *Scratch) decodeFrame(stored []byte, refs []chunk.Ref) (decoded, error) {
	plain, err := frame.Decode(nil, stored, s.decoder)
	if err != nil {
		return nil, err
	}
	if len(plain) != totalLength(refs) {
		return nil, fmt.Errorf("a frame holds %d bytes, but its chunks have %d", len(plain), totalLength(refs))
	}
	var hasher chunk.Hasher
	rest := plain
	for _, ref := range refs {
		hasher.Add(rest[:ref.Length])
		rest = rest[ref.Length:]
	}
	for i, id := range hasher.IDs() {
		if id != refs[i].ID {
			return nil, fmt.Errorf("chunk %s does not match its digest", refs[i].ID.Short())
		}
	}
	return split(plain, refs), nil
}

func split(plain []byte, refs []chunk.Ref) decoded {
	chunks := make(decoded, len(refs))
	for _, ref := range refs {
		chunks[ref.ID], plain = plain[:ref.Length], plain[ref.Length:]
	}
	return chunks
}

// totalLength returns the sum of the chunks' lengths, capped at math.MaxInt32 so that untrusted lengths cannot overflow it.
func totalLength(refs []chunk.Ref) int {
	var n int64
	for _, ref := range refs {
		n += int64(ref.Length)
	}
	return int(min(n, math.MaxInt32))
}
