package localindex

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"loggia/internal/digest"
	"loggia/internal/hostfs"
	"loggia/transfer/internal/run"
)

const (
	// runsDir has no leading dot, so a release that does not know it deletes it when it prunes the cache.
	runsDir   = "runs"
	runSuffix = ".run"
)

// table is a set of runs. It is immutable.
type table struct {
	runs     []*runFile // largest first
	covered  map[digest.Digest]cover
	replaced chan struct{} // closed when the index has another table
}

// cover is the run that stands for a segment. After a crash during a merge, a smaller run may cover it too.
type cover struct {
	run    *runFile
	number int
}

type runFile struct {
	*run.Run
	file *os.File
	size int64

	dropped bool // guarded by Index.mu
}

func newTable(runs []*runFile) *table {
	slices.SortFunc(runs, func(a, b *runFile) int { return cmp.Compare(b.size, a.size) })
	t := &table{runs: runs, covered: map[digest.Digest]cover{}, replaced: make(chan struct{})}
	for _, r := range runs {
		for n, s := range r.Segments() {
			if _, twice := t.covered[s.ID]; !twice {
				t.covered[s.ID] = cover{r, n}
			}
		}
	}
	return t
}

func openRun(path string) (*runFile, error) {
	f, err := hostfs.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	r := &runFile{file: f}
	if r.size, err = hostfs.Size(f); err == nil {
		r.Run, err = run.Open(f, r.size)
	}
	if err != nil {
		_ = f.Close() // it was only read
		return nil, err
	}
	return r, nil
}

// remove deletes a run. A lookup that still uses it fails, and continues with the current table.
func (r *runFile) remove() {
	_ = os.Remove(r.file.Name()) // otherwise the next process finds it obsolete or damaged
	_ = r.file.Close()
}

// acquireTable keeps the table open until releaseTable.
func (x *Index) acquireTable() {
	x.lifecycle.Lock()
	defer x.lifecycle.Unlock()
	x.tableUsers++
	if x.tableUsers == 1 {
		x.openTable()
	}
}

func (x *Index) releaseTable() {
	x.lifecycle.Lock()
	defer x.lifecycle.Unlock()
	x.tableUsers--
	if x.tableUsers == 0 {
		x.closeTable()
	}
}

// openTable opens the runs in the directory, and deletes everything else in it.
func (x *Index) openTable() {
	dir := filepath.Join(x.dir, runsDir)
	files, _ := os.ReadDir(dir) // without runs, the segments are searched
	var runs []*runFile
	for _, f := range files {
		path := filepath.Join(dir, f.Name())
		if filepath.Ext(path) == runSuffix {
			if r, err := openRun(path); err == nil {
				runs = append(runs, r)
				continue
			}
		}
		_ = os.RemoveAll(path)
	}
	t := newTable(runs)

	x.mu.Lock()
	defer x.mu.Unlock()
	for id := range t.covered {
		if x.segments[id] != nil {
			continue
		}
		if _, err := os.Stat(x.Path(id)); err == nil {
			x.segment(id)
		}
	}
	x.table.Store(t)
}

// closeTable stops the builder and closes the runs.
func (x *Index) closeTable() {
	x.mu.Lock()
	b := x.builder
	x.closing = true
	x.mu.Unlock()
	if b != nil {
		b.cancel()
		<-b.stopped
	}

	x.mu.Lock()
	defer x.mu.Unlock()
	x.closing = false
	x.failure = nil
	for _, r := range x.table.Swap(nil).runs {
		_ = r.file.Close() // it was only read
	}
}

// replaceRuns takes some runs out of the table and deletes them. It adds another, unless that is nil.
func (x *Index) replaceRuns(old []*runFile, with *runFile) {
	x.mu.Lock()
	before := x.table.Load()
	if before == nil {
		x.mu.Unlock()
		return
	}
	runs := slices.DeleteFunc(slices.Clone(before.runs), func(r *runFile) bool { return slices.Contains(old, r) })
	if with != nil {
		runs = append(runs, with)
		for _, covered := range with.Segments() {
			if s := x.segments[covered.ID]; s != nil {
				s.wanted = false
				s.inMemory.Store(nil)
			}
		}
	}
	x.table.Store(newTable(runs))
	close(before.replaced)
	x.mu.Unlock()

	for _, r := range old {
		r.remove()
	}
}

// dropRun deletes a run that cannot be read. The Lists that used it then request a new one. A disk that keeps corrupting
// runs gets a pause.
func (x *Index) dropRun(r *runFile, cause error) {
	x.mu.Lock()
	t := x.table.Load()
	current := t != nil && slices.Contains(t.runs, r)
	if current && !r.dropped {
		r.dropped = true
		if time.Since(x.lastDrop) < failurePause {
			x.fail(fmt.Errorf("%s: %w", filepath.Base(r.file.Name()), cause))
		}
		x.lastDrop = time.Now()
	}
	x.mu.Unlock()
	if current {
		x.replaceRuns([]*runFile{r}, nil)
	}
}

// isNeeded reports whether a run stands for a segment that has not been pruned. The caller must hold x.mu.
func (x *Index) isNeeded(t *table, r *runFile, s run.Segment) bool {
	return x.segments[s.ID] != nil && t.covered[s.ID].run == r
}

// weigh counts the entries of a run that are needed, and all of them. The caller must hold x.mu.
func (x *Index) weigh(t *table, r *runFile) (needed, all int64) {
	for _, s := range r.Segments() {
		all += int64(s.Chunks)
		if x.isNeeded(t, r, s) {
			needed += int64(s.Chunks)
		}
	}
	return needed, all
}

// dropObsoleteRuns deletes the runs that are cheaper to build again than to rewrite.
func (x *Index) dropObsoleteRuns() {
	x.acquireTable()
	defer x.releaseTable()
	x.mu.Lock()
	t := x.table.Load()
	var obsolete []*runFile
	for _, r := range t.runs {
		if needed, all := x.weigh(t, r); needed <= all/16 {
			obsolete = append(obsolete, r)
		}
	}
	x.mu.Unlock()
	if len(obsolete) > 0 {
		x.replaceRuns(obsolete, nil)
	}
}
