package known

import (
	"context"
	"encoding/binary"
	"io"
	"os"
	"sync"

	"loggia/diskformat"
	"loggia/internal/hostfs"
	"loggia/transfer/chunk"
)

// recorderMemory is how many bytes of nodes a Recorder keeps in memory. It is enough for about 2 GB of data.
const recorderMemory = 4 << 20

// Recorder collects the nodes of one manifest as they are built or read. Beyond 4 MiB it moves them to an unlinked
// temporary file, which is closed when the Recorder is garbage collected. It discards everything if that file fails or
// the manifest is too large to cache. It is safe for concurrent use.
type Recorder struct {
	mu      sync.Mutex
	records records
	nodes   map[chunk.ID]extent // nil after everything was discarded
}

// NewRecorder returns an empty Recorder.
func NewRecorder() *Recorder {
	return &Recorder{records: records{tail: []byte(magic)}, nodes: make(map[chunk.ID]extent)}
}

// Put records a node. It is a manifest.PutFunc and never fails.
func (r *Recorder) Put(_ context.Context, id chunk.ID, node []byte) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, seen := r.nodes[id]; seen || r.nodes == nil {
		return nil
	}
	at := extent{r.records.size() + recordHead, len(node)}
	if at.offset+int64(at.length)+recordHead <= maxManifest && len(r.nodes) < maxNodes && r.records.add(id, node) == nil {
		r.nodes[id] = at
		return nil
	}
	r.records.file.Close() // does nothing if it is nil
	r.records = records{}
	r.nodes = nil
	return nil
}

// Node implements manifest.Getter for the nodes that were recorded.
func (r *Recorder) Node(ctx context.Context, id chunk.ID) ([]byte, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return (&Manifest{file: &r.records, nodes: r.nodes}).Node(ctx, id)
}

// Keep saves the manifest with the given root in the folder, for the file with the given stamp. It silently skips a
// manifest that is too large or incomplete.
func (r *Recorder) Keep(ctx context.Context, d Folder, s diskformat.Stamp, root chunk.ID) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	m := Manifest{root: root, file: &r.records, nodes: r.nodes}
	if err := m.Chunks(ctx, func(chunk.Ref, int64) error { return nil }); err != nil {
		return ctx.Err() // a resumed publish does not record the spans that it skipped
	}
	return d.save(s, func(w io.Writer) error {
		if _, err := io.Copy(w, io.NewSectionReader(r.records.file, 0, r.records.spilled)); err != nil {
			return err
		}
		_, err := w.Write(appendRecord(r.records.tail, root, nil))
		return err
	})
}

// records holds a manifest file that still lacks its last record. The first spilled bytes are in file, and the rest in tail.
type records struct {
	file    *os.File // nil while spilled is 0
	spilled int64
	tail    []byte
}

func (r *records) size() int64 { return r.spilled + int64(len(r.tail)) }

func (r *records) add(id chunk.ID, node []byte) (err error) {
	if len(r.tail)+recordHead+len(node) > recorderMemory {
		if r.file == nil {
			if r.file, err = hostfs.CreateUnlinked("", ".manifest-"); err != nil {
				return err
			}
		}
		if _, err := r.file.Write(r.tail); err != nil {
			return err
		}
		r.spilled = r.size()
		r.tail = r.tail[:0]
	}
	r.tail = appendRecord(r.tail, id, node)
	return nil
}

// ReadAt reads a range within one record.
func (r *records) ReadAt(b []byte, offset int64) (int, error) {
	if offset < r.spilled {
		return r.file.ReadAt(b, offset)
	}
	return copy(b, r.tail[offset-r.spilled:]), nil
}

func appendRecord(b []byte, id chunk.ID, node []byte) []byte {
	b = append(b, id[:]...)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(node)))
	return append(b, node...)
}
