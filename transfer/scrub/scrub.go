// Package scrub checks a repository against the cluster state, and reports lost, damaged and orphaned objects.
package scrub

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"loggia/blobstore"
	"loggia/internal/digest"
	"loggia/internal/uncached"
	"loggia/transfer/chunk"
	"loggia/transfer/collect"
	"loggia/transfer/idset"
	"loggia/transfer/index"
	"loggia/transfer/internal/positions"
	"loggia/transfer/manifest"
	"loggia/transfer/repository"
)

// Kind classifies a finding.
type Kind string

// The kinds of findings.
const (
	Lost      Kind = "lost"      // a required object is missing
	Damaged   Kind = "damaged"   // a required object has the wrong content or size
	Unindexed Kind = "unindexed" // a live disk references content that is in no live segment
	Orphaned  Kind = "orphaned"  // nothing references the object; garbage collection will delete it
	Unknown   Kind = "unknown"   // the key is outside Loggia's naming scheme, and is never deleted
)

// Finding is one problem that a scrub found.
type Finding struct {
	Kind   Kind
	Key    string // empty if the finding is not about one object
	Size   int64  // bytes listed or expected
	Disk   string // name of the disk, if known
	Detail string
	Pack   *index.Pack // set if the object is a pack in a live segment
	Record bool        // the object is the version record of Disk
}

// Bad reports whether the finding needs a repair or an operator. Only orphaned objects do not.
func (f Finding) Bad() bool { return f.Kind != Orphaned }

// Phase is a step of a scrub.
type Phase string

// The phases, in their order.
const (
	Indexing Phase = "Indexing" // counts segments
	Walking  Phase = "Walking"  // counts disks
	Listing  Phase = "Listing"  // counts objects; the total is an estimate
	Reading  Phase = "Reading"  // counts packs
)

// Progress describes a running scrub. The totals come from the segments.
type Progress struct {
	Packs, PacksTotal int64
	Bytes, BytesTotal int64 // including packs that are checked only for existence and size
	Disks             int64

	ReadPacks, ReadBytes int64 // read in full and verified

	DisksTotal  int64
	Phase       Phase
	Done, Total int64 // of the phase
}

// Options configures Run.
type Options struct {
	Repository *repository.Repository // should be rate-limited
	State      collect.State
	List       *List // the pending deletion list; may be nil
	TempDir    string
	Quick      bool  // check only existence and size
	Part       *Part // what to read in full unless Quick is set; nil: everything
	Found      func(Finding) error
	Progress   func(Progress) // called often, and must be fast
}

// Run scrubs one repository. It reports problems with the content as findings, and returns an error only if it cannot
// continue.
func Run(ctx context.Context, o Options) error {
	c := &scrubber{
		Options:  o,
		known:    idset.New(o.TempDir, 1<<16),
		flagged:  map[index.Pack]uint64{},
		needed:   idset.New(o.TempDir, 1<<16),
		roots:    map[digest.Digest]bool{},
		recorded: map[digest.Digest][]uint64{},
		named:    map[content]bool{},
		open:     map[uint64]bool{},
	}
	for _, e := range o.State.Open {
		c.open[e] = true
	}
	err := c.run(uncached.Require(ctx))
	return errors.Join(err, c.known.Close(), c.needed.Close())
}

// A value in scrubber.needed has these flags in its low bits, and the listed size above them.
const (
	flagNeeded  = 1 << iota // it contains a live chunk
	flagListed              // a live segment lists it
	flagSeen                // the store's listing includes it
	flagSuspect             // it is read even outside the Part, for example because a node could not be read from it
	flagCopy                // it shares a chunk with a pack that has flagNeeded
	sizeShift   = 8
)

// scrubber is the state of one Run.
type scrubber struct {
	Options
	view     *repository.View
	known    *idset.Set            // nodes that were entered, and chunks that the index lacks
	needed   *idset.Set            // flags and size of each pack, by packKey
	flagged  map[index.Pack]uint64 // a cache of the flags that the walks have set in needed
	suspect  positions.Set         // records of the chunks whose packs all have flagSuspect
	roots    map[digest.Digest]bool
	named    map[content]bool           // contents of the complete disks
	recorded map[digest.Digest][]uint64 // epochs of each root's version records, ascending
	marked   Marked
	open     map[uint64]bool
	progress Progress
	unneeded int64 // listed packs without flagNeeded
	failed   int   // objects in a row whose reads failed, and that were not known to be damaged
}

func (c *scrubber) run(ctx context.Context) error {
	segments, err := c.segments(ctx)
	if err != nil {
		return err
	}
	view, err := c.Repository.Open(ctx, segments)
	if err != nil {
		return err
	}
	defer view.Close()
	c.view = view.Avoiding(func(p index.Pack) bool { return c.knownDamaged(p.ID) }) // read trees from intact packs if possible

	if err := c.countPacks(ctx); err != nil {
		return err
	}
	if err := c.entries(ctx); err != nil {
		return err
	}

	c.progress.DisksTotal = int64(len(c.State.Whole) + len(c.State.Partial))
	c.report(Walking, 0, c.progress.DisksTotal)
	if c.Part != nil {
		for _, d := range c.Part.Full { // first, because each subtree is entered once
			if err := c.disk(ctx, d, flagNeeded|flagSuspect); err != nil {
				return err
			}
		}
	}

	for _, d := range slices.Concat(c.State.Whole, c.State.Partial) {
		c.roots[d.Root] = true
		c.named[content{d.Root, d.Table}] = true
		if err := c.disk(ctx, d, flagNeeded); err != nil {
			return err
		}
		c.progress.Disks++
		c.report(Walking, c.progress.Disks, c.progress.DisksTotal)
	}
	for _, d := range c.State.Wanted {
		c.roots[d.Root] = true
	}
	if err := c.flagOtherCopies(ctx); err != nil {
		return err
	}

	if err := c.loadDeletionList(ctx); err != nil {
		return err
	}
	if err := c.listStore(ctx); err != nil {
		return err
	}
	if err := c.records(ctx); err != nil {
		return err
	}
	return c.packs(ctx)
}

func (c *scrubber) report(phase Phase, done, total int64) {
	c.progress.Phase = phase
	c.progress.Done, c.progress.Total = done, max(done, total)
	c.reportProgress()
}

func (c *scrubber) reportProgress() {
	if c.Progress != nil {
		c.Progress(c.progress)
	}
}

// segments returns the live segments that can be opened. It reports a segment that is bad in the store even if a cached
// copy still works.
func (c *scrubber) segments(ctx context.Context) ([]repository.SegmentRef, error) {
	var good []repository.SegmentRef
	for i, ref := range c.State.Segments {
		c.report(Indexing, int64(i), int64(len(c.State.Segments)))
		key := c.Repository.Keys.Segment(ref.Epoch, ref.ID)
		f, err := c.object(ctx, key, ref.Size, ref.ID)
		if err != nil {
			return nil, err
		}
		if f != nil {
			if err := c.Found(*f); err != nil {
				return nil, err
			}
		}
		v, err := c.Repository.Open(ctx, []repository.SegmentRef{ref})
		if c.Repository.ObjectFault(ctx, err) {
			continue // its content will be reported as unindexed
		}
		if err != nil {
			return nil, err
		}
		good = append(good, ref)
		if err := v.Close(); err != nil {
			return nil, err
		}
	}
	return good, nil
}

// object checks an object whose SHA-256 is id. It returns a nil Finding if the object is intact.
func (c *scrubber) object(ctx context.Context, key string, size int64, id digest.Digest) (*Finding, error) {
	info, err := c.Repository.Store.Stat(ctx, key)
	switch {
	case errors.Is(err, blobstore.ErrNotFound):
		return &Finding{Kind: Lost, Key: key, Size: size}, nil
	case err != nil:
		return c.readFailed(ctx, key, size, err)
	case info.Size != size:
		return &Finding{Kind: Damaged, Key: key, Size: info.Size, Detail: fmt.Sprintf("%d bytes, want %d", info.Size, size)}, nil
	case !c.reads(id):
		return nil, nil
	}
	b, f, err := c.read(ctx, key, size)
	if f == nil && err == nil && digest.Of(b) != id {
		f = &Finding{Kind: Damaged, Key: key, Size: size, Detail: "content does not match its digest"}
	}
	return f, err
}

// disk walks both trees of a live disk and looks up every chunk in the index. It sets flags on the packs that have them.
func (c *scrubber) disk(ctx context.Context, d collect.Disk, flags uint64) error {
	var missing int64
	var example chunk.ID
	lookUp := func(ids []chunk.ID) error {
		absent, err := c.flagPacks(ids, flags)
		if len(absent) > 0 {
			missing += int64(len(absent))
			example = absent[0]
		}
		return errors.Join(err, ctx.Err())
	}
	enter := func(id chunk.ID) (bool, error) {
		if _, entered, err := c.known.Get(id); entered || err != nil {
			return false, err
		}
		if err := lookUp([]chunk.ID{id}); err != nil { // if it is absent, the read that follows fails and is reported too
			return false, err
		}
		return true, c.known.Add(id, 0)
	}

	faults := 0
	fault := func(err error) error {
		if ctx.Err() != nil || !repository.Unreadable(err) {
			return err
		}
		faults++
		if faults > 1 {
			return nil // one finding per disk; each damaged pack gets its own
		}
		return c.Found(Finding{Kind: Unindexed, Disk: d.Name, Detail: "its manifest is not fully readable: " + err.Error()})
	}

	var ids []chunk.ID
	leaf := func(l *manifest.Leaf) error {
		c.reportProgress()
		ids = ids[:0]
		for _, e := range l.Entries {
			if !e.Hole() {
				ids = append(ids, e.ID)
			}
		}
		return lookUp(ids)
	}

	visit := manifest.Visitor{Enter: enter, Leaf: leaf, Fault: fault}
	if err := manifest.ReachDisk(ctx, trees{c.view, c}, d.Root, d.Table, visit); err != nil {
		if err = fault(err); err != nil {
			return fmt.Errorf("check disk %s: %w", d.Name, err)
		}
	}

	if missing > 0 {
		return c.Found(Finding{
			Kind:   Unindexed,
			Disk:   d.Name,
			Detail: fmt.Sprintf("%d chunks are missing from the index, such as %s", missing, example),
		})
	}
	return nil
}

// trees reads nodes from the view. If a node is unreadable, it flags the pack to be read in full even outside the Part,
// so that the pack is reported and can be repaired. It then tries the node's other copies, as the repair will: a pack
// that only they lead to would otherwise count as garbage, and its damage would never be found.
type trees struct {
	*repository.View
	c *scrubber
}

// Node implements manifest.Getter.
func (t trees) Node(ctx context.Context, id chunk.ID) ([]byte, error) {
	b, fault := t.View.Node(ctx, id)
	var failed []index.Pack
	for view := t.View; t.ObjectFault(ctx, fault); b, fault = view.Node(ctx, id) {
		loc, ok, err := view.Lookup(id)
		if ok && err == nil {
			if err := t.c.flag(loc.In(), flagNeeded|flagSuspect); err != nil {
				return nil, err
			}
			failed = append(failed, loc.In())
			view = t.Without(func(p index.Pack) bool { return slices.Contains(failed, p) })
			ok, err = view.Has(id)
		}
		if !ok || err != nil {
			if !repository.Unreadable(fault) {
				fault = fmt.Errorf("%w: %w", repository.ErrMissing, fault)
			}
			return nil, fault
		}
	}
	return b, fault
}
