package localindex

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"loggia/internal/digest"
	"loggia/internal/hostfs"
	"loggia/transfer/chunk"
	"loggia/transfer/index"
	"loggia/transfer/internal/run"
)

// policy decides when runs are built. Tests scale it down.
type policy struct {
	smallChunks  int64 // a segment with up to this many chunks is searched in memory; any other costs a read
	maxLarge     int   // large segments that a List without runs searches directly, without requesting one
	maxSmall     int   // small segments that any List searches directly, without requesting a run
	maxBacklog   int   // segments that a List searches directly, without waiting for a run
	batchEntries int64 // entries that are sorted in memory, at 8 bytes each
}

var defaultPolicy = policy{smallChunks: 1 << 16, maxLarge: 2, maxSmall: 32, maxBacklog: maxOpenFiles / 2, batchEntries: 2 << 20}

const (
	// maxInMemory limits the segments of a List whose tables are in memory, at up to 528 KiB each.
	maxInMemory = 40
	// sizeRatio is how much larger a run is than all smaller ones together, once the builder has finished.
	sizeRatio = 4
	// backlogRuns is how many runs of similar size are merged while segments still wait for theirs.
	backlogRuns = 8
	// syncBytes limits the unwritten pages of a run, behind which a sync of the Raft log may have to wait.
	syncBytes = 16 << 20
	// failurePause is how long the table stays as it is after a failure.
	failurePause = time.Minute
)

// builder is the goroutine that writes the runs of an Index.
type builder struct {
	cancel  context.CancelFunc
	stopped chan struct{}
}

// step is one change of the table: a new run for some segments, or a merge.
type step struct {
	segments []*segment // in use until the step ends
	runs     []*runFile
	needed   map[digest.Digest]*runFile // the segments that the merge keeps, with the run that supplies each
	entries  int64
}

// startBuilder starts the builder if it has work. The caller must hold x.mu.
func (x *Index) startBuilder() {
	if x.builder != nil || x.closing || x.table.Load() == nil || time.Now().Before(x.resume) {
		return
	}
	next := x.nextStep()
	if next == nil {
		x.failure = nil
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	x.builder = &builder{cancel: cancel, stopped: make(chan struct{})}
	go func() {
		defer cancel()
		for next != nil {
			next = x.runStep(ctx, next)
		}
	}()
}

// builderStopped returns a channel that is closed when the builder stops, or nil if none runs.
func (x *Index) builderStopped() <-chan struct{} {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.builder == nil {
		return nil
	}
	return x.builder.stopped
}

// runStep returns the following step, or ends the builder.
func (x *Index) runStep(ctx context.Context, s *step) (next *step) {
	var err error
	if len(s.segments) > 0 {
		err = x.build(ctx, s)
		x.release(s.segments)
	} else {
		err = x.merge(ctx, s)
	}

	x.mu.Lock()
	defer x.mu.Unlock()
	switch {
	case ctx.Err() != nil:
	case err != nil:
		x.fail(err)
	case !time.Now().Before(x.resume):
		x.failure = nil
		next = x.nextStep()
	}
	if next == nil {
		close(x.builder.stopped)
		x.builder = nil
	}
	return next
}

// fail pauses the builder. The caller must hold x.mu.
func (x *Index) fail(err error) {
	x.failure = fmt.Errorf("write the lookup table: %w", err)
	x.resume = time.Now().Add(failurePause)
}

// nextStep returns nil if the table needs no change. The caller must hold x.mu.
func (x *Index) nextStep() *step {
	t := x.table.Load()
	build := &step{}
	for id, s := range x.segments {
		if !s.wanted {
			continue
		}
		if _, covered := t.covered[id]; covered {
			s.wanted = false
			continue
		}
		fits := build.entries+s.ref.chunks() <= x.policy.batchEntries && len(build.segments) < run.MaxSegments
		if fits || len(build.segments) == 0 {
			build.segments = append(build.segments, s)
			build.entries += s.ref.chunks()
		}
	}
	if len(build.segments) == 0 {
		return x.nextMerge(t, sizeRatio, 2)
	}
	if merge := x.nextMerge(t, 1.5, backlogRuns); merge != nil {
		return merge
	}
	for _, s := range build.segments {
		s.users.Add(1)
	}
	return build
}

// nextMerge picks the smallest runs, up to the last that is at most ratio times as large as those before it together.
// If they are fewer than least, it picks a run of which less than half is needed.
func (x *Index) nextMerge(t *table, ratio float64, least int) *step {
	weights := map[*runFile]int64{}
	var picked []*runFile
	for _, r := range t.runs {
		needed, all := x.weigh(t, r)
		weights[r] = needed
		if needed < all/2 {
			picked = []*runFile{r}
		}
	}
	ascending := slices.SortedFunc(slices.Values(t.runs), func(a, b *runFile) int { return cmp.Compare(weights[a], weights[b]) })
	var sum int64
	for i, r := range ascending {
		if i+1 >= least && float64(weights[r]) <= ratio*float64(sum) {
			picked = ascending[:i+1]
		}
		sum += weights[r]
	}
	if len(picked) == 0 {
		return nil
	}

	s := &step{runs: picked, needed: map[digest.Digest]*runFile{}}
	for _, r := range picked {
		s.entries += weights[r]
		for _, covered := range r.Segments() {
			if x.isNeeded(t, r, covered) {
				s.needed[covered.ID] = r
			}
		}
	}
	return s
}

// build adds a run for some segments. It leaves out those whose files are bad.
func (x *Index) build(ctx context.Context, s *step) error {
	select {
	case x.shared.building <- struct{}{}:
		defer func() { <-x.shared.building }()
	case <-ctx.Done():
		return ctx.Err()
	}
	var covered []run.Segment
	entries := make([]run.Entry, 0, min(s.entries, x.policy.batchEntries))
	for _, from := range s.segments {
		if err := ctx.Err(); err != nil {
			return err
		}
		before := len(entries)
		err := from.scan(func(id chunk.ID) { entries = append(entries, run.EntryOf(id, len(covered))) })
		if err != nil {
			entries = entries[:before]
			x.mu.Lock()
			from.wanted = false
			x.mu.Unlock()
			continue
		}
		covered = append(covered, run.Segment{ID: from.id, Chunks: uint32(len(entries) - before)})
	}
	if len(covered) == 0 {
		return nil
	}
	made, err := x.writeRun(ctx, run.Size(len(covered), int64(len(entries))), func(w io.Writer) error {
		return run.Write(w, covered, entries)
	})
	if err == nil {
		x.replaceRuns(nil, made)
	}
	return err
}

// scan calls fn for each chunk. It verifies the very bytes that it reads, because a run outlives the file.
func (s *segment) scan(fn func(chunk.ID)) error {
	s.verifying.Lock()
	defer s.verifying.Unlock()
	f, err := hostfs.OpenFile(s.x.Path(s.id), os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	return s.verify(f, info, func(r io.Reader) error { return index.Scan(r, info.Size(), s.id, fn) })
}

// merge replaces some runs with one that has only the needed entries.
func (x *Index) merge(ctx context.Context, s *step) error {
	if len(s.needed) == 0 {
		x.replaceRuns(s.runs, nil)
		return nil
	}
	inputs := make([]*run.Run, len(s.runs))
	for i, r := range s.runs {
		inputs[i] = r.Run
	}
	made, err := x.writeRun(ctx, run.Size(len(s.needed), s.entries), func(w io.Writer) error {
		return run.Merge(w, inputs, func(input int, covered run.Segment) bool { return s.needed[covered.ID] == s.runs[input] })
	})
	if bad, ok := errors.AsType[*run.InputError](err); ok {
		x.dropRun(s.runs[bad.Input], err)
		return nil
	}
	if err == nil {
		x.replaceRuns(s.runs, made)
	}
	return err
}

// writeRun writes a file of up to size bytes, and gives it the name of a run once it is durable.
func (x *Index) writeRun(ctx context.Context, size int64, write func(io.Writer) error) (*runFile, error) {
	dir := filepath.Join(x.dir, runsDir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	written, err := x.shared.Allocate(dir, size, false)
	if err != nil {
		return nil, err
	}
	defer written()

	f, err := os.CreateTemp(dir, "")
	if err != nil {
		return nil, err
	}
	defer os.Remove(f.Name()) // does nothing after the rename
	if err = write(&syncingWriter{ctx: ctx, file: f}); err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	path := filepath.Join(dir, rand.Text()+runSuffix)
	if err := os.Rename(f.Name(), path); err != nil {
		return nil, err
	}
	return openRun(path)
}

// syncingWriter syncs its file after every syncBytes, and fails once ctx has ended.
type syncingWriter struct {
	ctx      context.Context
	file     *os.File
	unsynced int
}

func (w *syncingWriter) Write(b []byte) (int, error) {
	if err := w.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := w.file.Write(b)
	w.unsynced += n
	if err == nil && w.unsynced >= syncBytes {
		w.unsynced = 0
		err = w.file.Sync()
	}
	return n, err
}
