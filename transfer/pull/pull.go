// Package pull downloads a disk into a sparse file and verifies every byte.
package pull

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"

	"loggia/diskformat"
	"loggia/internal/budget"
	"loggia/internal/hostfs"
	"loggia/internal/inflight"
	"loggia/transfer/chunk"
	"loggia/transfer/idset"
	"loggia/transfer/manifest"
)

// Want is a request for chunks of one span.
type Want struct {
	Span int64
	IDs  []chunk.ID
}

// NodeReader returns the nodes of a manifest in the order of manifest.Nodes, and then io.EOF.
type NodeReader interface {
	// Next returns a node whose bytes are valid until the next call.
	Next() ([]byte, error)
	Close() error
}

// Source provides the disk to pull. It must be safe for concurrent use and do its own retries. Everything that it
// returns is verified.
type Source interface {
	Tree(ctx context.Context) (NodeReader, error)
	// Fetch calls fn, one call at a time, with frames that together hold every wanted chunk. The bytes are valid until
	// fn returns. Fetch stops when fn fails, and promptly when ctx ends.
	//
	// If checked is set, the source verifies what it sends and handles any damage that it finds. A pull verifies
	// everything itself, so it sets checked only when it retries after corrupt data.
	Fetch(ctx context.Context, want []Want, checked bool, fn func(stored []byte, refs []chunk.Ref) error) error
}

// Direct reads chunks directly from the object store. The Source supplies those that it does not deliver.
type Direct interface {
	// Fetch is like Source.Fetch with checked false, but it may omit chunks or fail without failing the pull. It stops
	// when fn fails, and promptly when ctx ends.
	Fetch(ctx context.Context, want []Want, fn func(stored []byte, refs []chunk.Ref) error) error
}

// Progress counts the work of a pull so far, in guest bytes unless noted.
type Progress struct {
	Total   int64 // bytes of the disk outside holes
	Resumed int64 // found intact in the unfinished file of an earlier pull
	Seeded  int64 // taken from the seed, or copied from another offset of the output
	Fetched int64 // fetched from the source
	Wire    int64 // stored bytes that were fetched
	Direct  int64 // the part of Wire that was read directly from the store
	Deltas  int64 // the part of Wire that was deltas

	Manifest int64 // bytes of the manifest that were fetched, which Wire leaves out
	Shared   int64 // the part of Seeded that shares its blocks with the seed, and so takes no new space

	Compared int64 // found intact in the existing output, which is of no use unless all of it is
	Current  bool  // the existing output was complete, so nothing was written; its data counts as Seeded
}

// Received returns all bytes that came over the network: frames, deltas and the manifest.
func (p Progress) Received() int64 { return p.Wire + p.Manifest }

// Done returns the number of guest bytes that are complete.
func (p Progress) Done() int64 { return p.Resumed + p.Seeded + p.Fetched }

// Options configures a pull.
type Options struct {
	Root chunk.ID // manifest root of the disk
	Out  string   // a file, replaced atomically at the end, or a block device, written in place
	Seed SeedSource
	// SeedIsOut says that Seed is the disk in the existing file Out. If that file is exactly what the pull would write, it
	// is verified and kept. Parts of such a seed that cannot be read do not fail the pull.
	SeedIsOut bool
	// SeedFile, if set, maps Seed to its file. If that is on the same XFS or btrfs as Out, reused blocks are cloned and
	// then verified in Out. A pull with Repack does not clone.
	SeedFile *diskformat.FileMap
	// SeedDone, if set, is called after the last read of Seed and of the Source, and before Out is replaced. If either
	// reads Out, close it here: Windows cannot replace an open file. A pull that fails may not call it.
	SeedDone func()
	// Known, if set, lists the chunks of Seed, which saves reading and chunking all of it. Chunks found this way are
	// still verified. If Known fails, it is ignored and Seed is chunked. If it is a KnownManifest, a PartSource
	// sends only the leaves that it lacks.
	Known KnownChunks
	// Spare, if set, is a file in Out's directory that nobody else uses. Unless the pull resumes, it takes that file over
	// and writes only what differs. The output must be a raw disk or a fixed VHD, which have no bytes outside the disk that
	// the pull leaves unwritten.
	Spare string
	// Direct, if set, is tried before the Source for every chunk to fetch.
	Direct Direct
	// Deltas controls when deltas against Seed are requested from a DeltaSource. Direct never supplies deltas.
	Deltas DeltaMode
	// Layout returns the output format's layout for a disk of the given size. If it is nil, the output is a raw disk.
	Layout func(size int64) (diskformat.Layout, error)
	// Repack, if set, converts the complete disk into another file, which then replaces Out. It cannot be combined with
	// Layout.
	Repack RepackFunc
	// Mode, if set, is the mode of Out. Otherwise a file keeps the mode of the one that it replaces, and the umask applies
	// to a new one.
	Mode fs.FileMode
	// Private gives only the owner access to Out, unless Mode is set. The pull fails on a file system that cannot do that.
	Private bool
	// CheckReplace, if set, is called when the disk is complete, and can refuse to replace the file Out. The next pull
	// then resumes.
	CheckReplace func() error
	// NoSync skips syncing the output file, so Out may be incomplete after a power failure or a disk error. A block
	// device is always synced, because the kernel flushes it on close anyway and would not report errors then.
	NoSync   bool
	TempDir  string // for data that outgrows memory; empty means the system's directory
	InFlight int    // concurrent requests; by default as many as raise the throughput
	Workers  int    // goroutines that read and hash local data; default one per core, from 4 to 16 as memory allows
	Progress func(Progress)
	// Nodes, if set, receives every node of the manifest after it has been verified against its parent.
	Nodes manifest.PutFunc
	// Budget is shared by the transfers of a process. If it is nil, the pull assumes that it is the only one.
	Budget *budget.Budget
}

// RepackFunc writes a disk to an empty file, one write at a time, and returns the file's length. The result must depend
// only on the disk's content. It must stop promptly when ctx ends.
type RepackFunc func(ctx context.Context, from diskformat.Disk, to io.WriterAt) (size int64, err error)

// KnownManifest is a KnownChunks that has the disk's whole manifest, as known.Manifest does.
type KnownManifest interface {
	KnownChunks
	manifest.Getter
	Root() chunk.ID
}

// KnownChunks lists the chunks of a disk and their guest offsets.
type KnownChunks interface {
	Chunks(ctx context.Context, fn func(ref chunk.Ref, at int64) error) error
}

// SeedSource is an older disk that may hold some of the chunks. It is only read.
type SeedSource interface {
	chunk.Source
	Size() int64
}

// ErrVerification is returned if received data does not match the manifest.
var ErrVerification = errors.New("verification failed")

// ErrOutput is returned if the disk cannot be written to Out.
var ErrOutput = errors.New("unusable output")

// Run pulls the disk. After any interruption, another call resumes from the unfinished file next to Out, and verifies
// every byte that it reuses. Memory use does not grow with the disk.
func Run(ctx context.Context, src Source, o Options) (Progress, error) {
	if o.SeedIsOut {
		o.Seed = lenientSeed{o.Seed}
	}
	p := &puller{src: src, o: o, deltas: newDeltas(src, o)}
	if err := p.join(ctx, inflight.Usual, requestMemory); err != nil {
		return Progress{}, err
	}
	defer p.share.Close()
	if p.o.Workers < 1 {
		p.o.Workers = 1 + p.share.Take(min(maxWorkers, max(minWorkers, p.share.Workers()))-1, workerMemory)
	}

	err := p.run(ctx)
	return p.progress(), err
}

type puller struct {
	src  Source
	o    Options
	root manifest.Root
	out  *output
	done *idset.Set // chunk -> guest offset at which this run has written it
	seed *idset.Set // chunk -> unverified offset in the seed; nil if there is no seed, or it is copied while it is chunked

	seedRoot chunk.ID    // of the seed's manifest; zero while that is unknown
	remote   *RemoteTree // nil if the manifest is streamed
	current  bool        // as in Progress

	share   *budget.Share
	link    *inflight.Path // nil if Options.InFlight is set
	window  *inflight.Window
	placers sync.Pool    // of *placer; the garbage collector frees those that stay idle
	placing atomic.Int64 // frames that are being placed in the background

	deltas     *deltas  // nil if deltas are not used
	cloneAlign int64    // alignment of cloned ranges; 0 if the pull does not clone
	uncached   *os.File // the output, for reads that bypass the page cache; may be nil

	resumed, seeded, shared, fetched, wire, direct, manifest, compared atomic.Int64

	progressMu sync.Mutex // serializes calls of Options.Progress
}

// The memory that a pull takes from its budget, in bytes.
const (
	requestMemory = 2 << 20 // a frame in stored and decoded form, and a connection
	placerMemory  = 2 << 20 // a frame in stored and decoded form, and a decoder
	workerMemory  = 3 << 20 // batches of chunks read from the output and from the seed
)

// The default number of workers lies between these. Even with few cores, several are needed to keep a disk busy.
const minWorkers, maxWorkers = 4, 16

// join waits until the budget has memory for one request and one worker. It then creates the window that limits
// concurrent requests, which starts at floor unless Options.InFlight fixes its size. The caller must close p.share.
func (p *puller) join(ctx context.Context, floor int, perRequest int64) (err error) {
	if p.share, err = p.o.Budget.Join(ctx, perRequest+workerMemory); err != nil {
		return err
	}
	if p.o.InFlight < 1 {
		p.o.InFlight = floor
		p.link = p.o.Budget.NewPath(floor)
	}
	p.window = inflight.NewWindow(p.link, p.o.InFlight, p.share.Requests(perRequest))
	return nil
}

// widened reports whether the window has grown beyond its initial size, because the network link needs more concurrent
// requests than a low-latency one.
func (p *puller) widened() bool { return p.window != nil && p.window.Size() > p.o.InFlight }

func (p *puller) progress() Progress {
	out := Progress{
		Total:   p.root.Data,
		Resumed: p.resumed.Load(),
		Seeded:  p.seeded.Load(),
		Fetched: p.fetched.Load(),
		Wire:    p.wire.Load(),
		Direct:  p.direct.Load(),
	}
	out.Manifest = p.manifest.Load()
	out.Compared, out.Current = p.compared.Load(), p.current
	out.Shared = min(p.shared.Load(), out.Seeded)
	if p.deltas != nil {
		out.Deltas = p.deltas.wire.Load()
	}
	return out
}

func (p *puller) report() {
	if p.o.Progress != nil {
		p.progressMu.Lock()
		defer p.progressMu.Unlock()
		p.o.Progress(p.progress())
	}
}

func (p *puller) run(ctx context.Context) (err error) {
	parent := ctx
	ctx, cancel := context.WithCancel(ctx) // fill also cancels it
	defer cancel()                         // aborts the manifest stream

	stream, err := p.openTree(ctx)
	if err != nil {
		return err
	}
	defer stream.Close()

	defer func() {
		if p.seed != nil {
			p.seed.Close()
		}
	}()
	if err := p.findLeavesInSeed(ctx); err != nil {
		return err
	}
	if nodes := p.manifestToCompare(stream); nodes != nil && p.keepIfCurrent(ctx, nodes) {
		p.current = true
		p.seeded.Store(p.root.Data)
		p.report()
		return nil
	}
	if err := ctx.Err(); err != nil {
		return err
	}

	layout, err := p.layout()
	if err != nil {
		return err
	}
	sparse := wantSparse(p.o.Out, layout, p.root.Length-p.root.Data)
	if p.out, err = openOutput(p.o.Out, p.o.Spare, p.o.Root, p.root.Length, layout, sparse); err != nil {
		return err
	}
	p.out.parallel = p.o.Budget.Cores() > fewCores
	p.out.syncer.off = p.o.NoSync && p.out.name != ""
	defer func() { err = errors.Join(err, p.out.close(err == nil)) }()
	if p.o.Repack != nil && p.out.name == "" {
		return fmt.Errorf("output %s: %w", p.o.Out, errInPlace)
	}
	if err := p.out.chooseMode(p.o.Mode, p.o.Private); err != nil {
		return err
	}

	if err := p.fill(ctx, cancel, stream); err != nil {
		return err
	}
	if p.o.SeedDone != nil {
		p.o.SeedDone()
	}

	if p.o.Repack != nil {
		if err := p.out.repack(parent, p.o.Repack); err != nil {
			return err
		}
	}
	if p.o.CheckReplace == nil || p.out.name == "" {
		return nil
	}
	return p.o.CheckReplace()
}

// fill writes the disk's contents to the output. stream must be positioned after the manifest's root, and cancel aborts it.
func (p *puller) fill(ctx context.Context, cancel func(), stream tree) (err error) {
	p.done = idset.New(p.o.TempDir, idsInMemory)
	defer p.done.Close()
	if err := p.loadKnown(ctx); err != nil {
		return err
	}

	p.cloneAlign = p.probeCloning()
	if p.cloneAlign > 0 {
		p.uncached, _ = hostfs.ReopenDirect(p.out.file)
		defer p.uncached.Close()
	}

	// Copying the seed while it is chunked would overwrite the blocks that could be cloned, or that the file has already.
	if p.o.Seed != nil && p.seed == nil && (p.cloneAlign > 0 || p.out.used && p.out.name != "") {
		if err := p.indexSeed(ctx, discardNode); err != nil {
			return err
		}
	}
	if p.o.Seed == nil || p.seed != nil {
		return p.pipeline(ctx, cancel, stream)
	}

	kept, err := newSpool(p.o.TempDir, stream)
	if err != nil {
		return err
	}
	defer kept.close()

	if p.deltas != nil {
		p.deltas.base.Offsets = idset.New(p.o.TempDir, idsInMemory)
		defer p.deltas.base.Offsets.Close()
	}

	if err := p.copyFromSeed(ctx, kept); err != nil {
		return err
	}
	return p.pipeline(ctx, cancel, kept.replay())
}

// classify wraps an error that is caused by an invalid manifest in ErrVerification.
func classify(err error) error {
	if errors.Is(err, manifest.ErrDamaged) || errors.Is(err, manifest.ErrInvalid) || errors.Is(err, manifest.ErrLimit) {
		return fmt.Errorf("%w: %w", ErrVerification, err)
	}
	return err
}
