package known

import (
	"context"
	"encoding/binary"
	"sync"

	"loggia/diskformat"
	"loggia/transfer/chunk"
)

// Recorder collects the nodes of one manifest as they are built or read. It discards everything if they exceed
// MaxBytes. It is safe for concurrent use.
type Recorder struct {
	mu       sync.Mutex
	b        []byte
	seen     map[chunk.ID]bool
	overflow bool // the nodes exceeded MaxBytes
}

// NewRecorder returns an empty Recorder.
func NewRecorder() *Recorder {
	return &Recorder{b: []byte(magic), seen: make(map[chunk.ID]bool)}
}

// Put records a node. It is a manifest.PutFunc and never fails.
func (r *Recorder) Put(_ context.Context, id chunk.ID, node []byte) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.overflow || r.seen[id]:
	case len(r.b)+len(node) > MaxBytes-2*recordHead:
		r.overflow, r.b, r.seen = true, nil, nil
	default:
		r.seen[id] = true
		r.b = appendRecord(r.b, id, node)
	}
	return nil
}

// Keep saves the manifest with the given root in the folder, for the file with the given stamp. It silently skips a
// manifest that is too large or incomplete.
func (r *Recorder) Keep(ctx context.Context, d Folder, s diskformat.Stamp, root chunk.ID) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.overflow {
		return nil
	}
	b := appendRecord(r.b, root, nil)
	m, err := parse(b)
	if err != nil {
		return err
	}
	if err := m.Chunks(ctx, func(chunk.Ref, int64) error { return nil }); err != nil {
		return ctx.Err() // a resumed publish does not record the spans that it skipped
	}
	return d.save(s, b)
}

func appendRecord(b []byte, id chunk.ID, node []byte) []byte {
	b = append(b, id[:]...)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(node)))
	return append(b, node...)
}
