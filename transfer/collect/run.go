// Package collect deletes the data that no disk in a repository references, and compacts mostly dead packs.
//
// A Run produces a deletion list, and new segments without the listed keys. The caller commits both to the Raft log, and
// calls Run.Sweep once the cluster state permits the deletion. DESIGN.md describes the protocol.
package collect

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/idset"
	"loggia/transfer/index"
	"loggia/transfer/repository"
)

// Options configures a Run.
type Options struct {
	Repository *repository.Repository
	Writer     *repository.Writer // for the same repository, under the collector's lease, without a View
	TempDir    string             // for id sets that spill to disk
	Encoder    frame.Compressor   // for the frames that compaction creates
	Compact    bool
	Purge      bool // with Compact: compact every pack that has any dead chunk
	Accept     bool // also delete unexplained garbage; set on an operator's request
	// Reached returns a Raft index that is at least the epoch of every lease granted before the call.
	Reached func(context.Context) (uint64, error)

	MostDead int // maximum packs to delete in one run; 0: as many as fit into a list

	// Elsewhere, if set, supplies the tree nodes that are corrupt or absent here. The run then need not wait for a repair,
	// which may itself be waiting for space.
	Elsewhere NodeSource

	// Defragment, if set, makes the run rewrite the scattered parts of State.Current. Without Compact, it only counts them.
	Defragment Space
	// Growth, if positive, limits what a run other than a purge writes to this fraction of the repository's bytes. A run
	// that writes nothing else may exceed it to compact one pack.
	Growth float64
	Resume Cursor // the previous run's Report.Next

	Progress func(Progress) // may be nil; it is called often, and must be fast
}

// Report counts what a run found and did. Bytes are of stored objects.
type Report struct {
	Objects, Bytes  int64 // totals of the store's listing
	Foreign         int64 // listed keys outside Loggia's naming scheme
	Live            int64 // stored bytes of live chunks
	Packs           int64 // known packs, live or dead
	Garbage         int64 // objects to be deleted
	GarbageBytes    int64
	Unaccounted     int64 // dead packs that no deletion or duplicate explains
	Compacted       int64 // bytes of packs whose live part was moved
	Written         int64 // bytes of new packs
	More            bool  // a limit was reached, so the next run will find more
	CompactedChunks int64
	// Damaged lists up to 64 packs with a corrupt or missing frame. They are not compacted, and duplicates of their live
	// chunks are kept.
	Damaged []index.Pack
	// Spared lists up to 64 keys of packs that stay despite their garbage, because they may have the only intact copy of a
	// live chunk.
	Spared []string

	Defragmented int64    // stored bytes of the chunks that were rewritten in disk order or, without Compact, would be
	Obstacle     Obstacle // why scattered data is left
	SpaceWanted  int64    // with NoSpace: the spare bytes that would have let the run continue
	Next         Cursor   // where the next run should resume, if Options.Growth has left work to it; otherwise 0
}

// Condemned is the result of a run, for the caller to commit to the Raft log.
type Condemned struct {
	List   digest.Digest // zero if there is nothing to delete
	Add    []repository.SegmentRef
	Remove []digest.Digest
	Marked uint64 // index of the newest state that was marked
	Began  uint64 // index of the first marked state; 0 if garbage stays, so that tombstones are kept for a later run

	Keys []string // only from Evict: the list, which is not in the store
}

// Run is one garbage collection of one repository. It is not safe for concurrent use. It writes only under its own epoch,
// so an aborted run leaves nothing but garbage for the next one.
type Run struct {
	Options
	report   Report
	listed   Report              // the report after the listing, from which count starts
	verified *idset.Set          // frames that were read and are intact
	broken   map[index.Pack]bool // packs that this run found damaged

	first    State // the initial state, whose open leases are protected
	last     State
	open     map[uint64]bool
	view     *repository.View // the live segments of last
	walker   *walker
	marks    *marks      // for the first state that was marked
	assigned *assignment // the packs of that state
	carried  int64       // stored bytes of dead chunks in the frames that compaction has copied verbatim
	lent     bool        // the index has a chunk that stays only for sought or doubtful disks

	allowance    int64                      // bytes of frames that Options.Growth permits
	defragmented int                        // chunks
	vacated      map[repository.Object]bool // packs from which defragmentation has moved chunks
	spare        int64                      // bytes that compacting those may write
	readBack     map[repository.Object]bool // the run's own packs that it has verified

	duplicatesChecked bool
	written           written

	objects *listingSum // nil if the store has objects that are newer than first
	orphans []orphan    // listed objects that nothing references
	alien   []orphan    // those of them that another writer has stored
}

// New returns a Run, which the caller must close.
func New(o Options) (*Run, error) {
	if o.Repository == nil || o.Writer == nil || o.Reached == nil {
		return nil, errors.New("a collector needs a repository, a writer and the log's index")
	}
	if o.MostDead <= 0 {
		o.MostDead = maxDead
	}
	return &Run{
		Options:  o,
		walker:   newWalker(o.TempDir),
		verified: idset.New(o.TempDir, 1<<16),
		broken:   map[index.Pack]bool{},
		vacated:  map[repository.Object]bool{},
		readBack: map[repository.Object]bool{},
	}, nil
}

// Close frees memory and files.
func (r *Run) Close() error {
	errs := []error{r.walker.close(), r.verified.Close()}
	if r.marks != nil {
		errs = append(errs, r.closeLaterView(), r.marks.close())
	}
	if r.assigned != nil {
		errs = append(errs, r.assigned.close())
	}
	return errors.Join(errs...)
}

// Report returns the counts so far.
func (r *Run) Report() Report { return r.report }

// Survey marks the live chunks of s, defragments and compacts as Options say, and lists the store. It returns ErrUnaccounted
// if too much garbage is unexplained. Call it once, before the other methods.
func (r *Run) Survey(ctx context.Context, s State) error {
	r.first = s
	r.open = make(map[uint64]bool)
	for _, e := range s.Open {
		r.open[e] = true
	}
	if err := r.Renew(ctx, s); err != nil {
		return err
	}
	r.limitGrowth()
	if r.Defragment != nil {
		if err := r.defragment(ctx); err != nil {
			return fmt.Errorf("defragment: %w", err)
		}
	}
	if r.Compact {
		if err := r.compact(ctx); err != nil {
			return fmt.Errorf("compact: %w", err)
		}
	}
	if err := r.list(ctx); err != nil {
		return err
	}
	if len(r.alien) == 0 || r.Accept {
		if err := r.spareOrphans(ctx); err != nil {
			return err
		}
	}
	r.listed = r.report
	r.count()
	return r.account()
}

// Renew brings the run up to a newer state, at the cost of the disks and segments that it adds. The listing stays valid,
// because an orphaned key can never become referenced. After an error, the run can only be closed.
func (r *Run) Renew(ctx context.Context, s State) error {
	view, err := r.openView(ctx, s)
	if err != nil {
		return err
	}
	if r.marks != nil {
		return r.follow(ctx, view, s)
	}

	r.view, r.last = view, s
	r.marks = &marks{view: view, unindexed: idset.New(r.TempDir, 1<<16)}
	if err := r.walk(ctx, s, r.mark); err != nil {
		return err
	}
	if r.marks.missing > 0 {
		return stop(ErrUnreadable, "%d referenced chunks are missing from the index", r.marks.missing)
	}
	if err := r.checkEntries(); err != nil {
		return err
	}
	if err := r.settle(ctx, true); err != nil {
		return err
	}
	return r.assign(ctx)
}

func (r *Run) openView(ctx context.Context, s State) (*repository.View, error) {
	view, err := r.Repository.Open(ctx, s.Segments)
	if repository.Unreadable(err) {
		return nil, stop(ErrUnreadable, "%w", err)
	}
	return view, err
}

func (r *Run) walk(ctx context.Context, s State, found func([]chunk.ID, role) error) error {
	return r.walker.walk(ctx, trees{r, r.view.Avoiding(r.damaged)}, s, found)
}

// protected reports whether the objects of an epoch must be kept: its lease is open, is newer than the initial state, or
// is the run's own.
func (r *Run) protected(epoch uint64) bool {
	return epoch > r.first.Index || r.open[epoch] || epoch == r.Writer.Epoch()
}

// unaccountedShare is the fraction of a repository's packs that may be deleted without an explanation.
const unaccountedShare = 0.05

func (r *Run) account() error {
	r.report.Unaccounted = int64(r.assigned.unexplained)
	for _, o := range r.alien {
		if o.isPack() {
			r.report.Unaccounted++
		}
	}
	if !r.Accept && len(r.alien) > 0 {
		return stop(ErrUnaccounted, "another writer, such as a clone of a node, has stored %d objects and may need them; "+
			"find it and stop it first. One of them is %s", len(r.alien), r.relative(r.alien[0].Object))
	}
	if !r.Accept && float64(r.report.Unaccounted) > unaccountedShare*float64(r.report.Packs) {
		p := r.assigned.example
		return stop(ErrUnaccounted, "%d of %d packs are unreferenced, but no deletion, expired claim "+
			"or compaction explains it; if this is expected, use --accept-unexplained. One of them is %s",
			r.report.Unaccounted, r.report.Packs, r.relative(object(p)))
	}
	return nil
}

// count recomputes the report's totals from the listing and the current assignment.
func (r *Run) count() {
	r.report.Garbage = r.listed.Garbage
	r.report.GarbageBytes = r.listed.GarbageBytes
	r.report.Packs = r.listed.Packs
	for _, d := range r.assigned.dead {
		if !d.kept {
			r.report.Garbage++
			r.report.GarbageBytes += d.Size
		}
	}
	r.report.Packs += int64(r.assigned.livePacks + len(r.assigned.dead))
	r.report.Live = r.assigned.live
	r.report.More = r.report.More || r.assigned.bounded || r.Purge && len(r.assigned.candidates) > 0
}

// Condemn writes the deletion list, and new segments without its packs. It may be called again after Renew, and then
// writes only what has changed.
func (r *Run) Condemn(ctx context.Context) (Condemned, error) {
	out := Condemned{Marked: r.last.Index, Began: r.first.Index}
	if err := r.account(); err != nil {
		return out, err
	}

	if err := r.spareDuplicates(ctx); err != nil {
		return out, fmt.Errorf("verify chunks duplicated in unreferenced packs: %w", err)
	}
	for _, c := range r.assigned.candidates {
		if r.Purge && r.damaged(c.Pack) {
			r.reportSpared(c.Pack)
		}
	}

	if r.assigned.bounded || r.lent { // a later run needs the tombstones to explain what stays
		out.Began = 0
		r.assigned.keepTrees()
	}
	r.count()

	own, err := r.Writer.Segment(ctx)
	if err != nil {
		return out, err
	}
	dead := r.dead()
	// With maxSegments to rewrite, merge them even without garbage, so that the next run gets further.
	if len(dead)+len(r.orphans)+len(own) == 0 && len(r.assigned.rewrite) < maxSegments {
		return out, nil
	}

	superseded, err := r.rewrite(ctx, own, &out)
	if err != nil {
		return out, fmt.Errorf("write segments: %w", err)
	}
	list := NewList(r.keys(dead, superseded, r.orphanObjects())).Encode()
	if digest.Of(list) != r.written.list {
		id, err := r.Writer.PutCondemned(ctx, list)
		if err != nil {
			return out, fmt.Errorf("write deletion list: %w", err)
		}
		r.written.list = id
	}
	out.List = r.written.list
	return out, nil
}

// keeps reports whether a pack stays in the index.
func (r *Run) keeps(p index.Pack) bool {
	d := r.assigned.dead[object(p)]
	return d == nil || d.kept
}

// dead returns the packs to delete. Exactly these are removed from the segments, so all of them must be in the list.
func (r *Run) dead() (out []repository.Object) {
	for _, d := range r.assigned.dead {
		if !d.kept {
			out = append(out, object(d.Pack))
		}
	}
	return out
}

// keys returns the relative keys of the first MaxKeys objects. No live segment references the others, so the next run
// finds them again.
func (r *Run) keys(objects ...[]repository.Object) (keys []string) {
	for _, some := range objects {
		for _, o := range some[:min(len(some), MaxKeys-len(keys))] {
			keys = append(keys, r.relative(o))
		}
	}
	return keys
}

func segment(ref repository.SegmentRef) repository.Object {
	return repository.Object{Kind: 'i', Epoch: ref.Epoch, ID: ref.ID}
}

func (r *Run) relative(o repository.Object) string {
	return strings.TrimPrefix(r.Repository.Keys.Of(o), r.Repository.Keys.Prefix())
}

// Errors that stop a run before it deletes anything. Store errors are returned unchanged.
var (
	// ErrUnreadable means that a complete replica's tree is unreadable, or references a chunk that is in no live segment.
	ErrUnreadable = errors.New("a referenced disk is not fully readable")
	// ErrLost means that a pack with live chunks is missing or has the wrong size.
	ErrLost = errors.New("a referenced pack is missing")
	// ErrListing means that the listing failed or omitted too many live packs.
	ErrListing = errors.New("the store listing is unreliable")
	// ErrForeign means that the store has keys with epochs beyond the Raft log, so the cluster state is older than the
	// store.
	ErrForeign = errors.New("the store is newer than the cluster state")
	// ErrUnaccounted means that too much garbage is not explained by a deletion, an ended lease or compaction.
	ErrUnaccounted = errors.New("too much unexplained garbage")
	// ErrList means that a deletion list does not match the cluster state, or names a live object.
	ErrList = errors.New("the deletion list is unusable")
	// ErrNoList wraps ErrList. The list is missing or does not match its digest. Its keys are in no live segment, so the
	// next run finds them again.
	ErrNoList = fmt.Errorf("%w: it is missing or corrupt", ErrList)
)

func stop(reason error, format string, args ...any) error {
	return fmt.Errorf("%w: %w", reason, fmt.Errorf(format, args...))
}
