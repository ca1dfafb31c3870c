package replicate

import (
	"bytes"
	"context"
	"errors"

	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
	"loggia/transfer/pack"
)

// Peeked holds nodes of a disk's manifest and frame table, which Peek or Measure downloaded before replication started.
// Passing it to Run saves downloading them again.
type Peeked struct {
	disk   Identity
	frames []peekedFrame
	size   int // of the frames
}

// Size returns the bytes that p keeps in memory. p may be nil.
func (p *Peeked) Size() int {
	if p == nil {
		return 0
	}
	return p.size
}

// peekedFrame holds the arguments of one Target.Add call, which Run repeats on the real target.
type peekedFrame struct {
	stored []byte
	id     chunk.ID
	plain  uint32
	refs   []chunk.Ref
}

// maxPeeked limits the total stored size of the node frames that Peek keeps. They stay in memory, outside the pool,
// while the caller waits for its lease.
const maxPeeked = 4 << 20

// Peek downloads the top of the disk's trees, so that the caller can do that while it waits for its lease. Of o, it
// uses only Disk, Sources, Speeds, Pool, Decoder and Stall. The result can be passed to Run even after an error, since
// Run downloads whatever it lacks.
func Peek(ctx context.Context, o Options) (*Peeked, error) {
	p := &Peeked{disk: o.Disk}
	if largeSwarm(o.Sources) {
		return p, nil // in a large swarm, most regions get the trees from each other
	}
	r, end, err := begin(ctx, p, Options{
		Disk:    o.Disk,
		Sources: o.Sources,
		Speeds:  o.Speeds,
		Pool:    o.Pool,
		Decoder: o.Decoder,
		Stall:   o.Stall,
	})
	if err != nil {
		return p, err
	}
	defer end()
	r.sourceSet.refresh(o.Sources)
	_, _, err = newNodes(r).roots(ctx, o.Disk)
	return p, err
}

// errPeeked ends a Peek that would need a real target, or more than maxPeeked bytes.
var errPeeked = errors.New("replication has not started")

// Missing implements Target. It reports every id as missing, because Peek has no repository to search.
func (*Peeked) Missing(ids []chunk.ID) ([]chunk.ID, error) { return ids, nil }

// Node implements Target. It always fails.
func (*Peeked) Node(context.Context, chunk.ID) ([]byte, error) { return nil, errPeeked }

// Hasten implements Target. It does nothing.
func (*Peeked) Hasten() {}

// Add implements Target. It keeps a copy of the frame for Run, up to 4 MiB in total.
func (p *Peeked) Add(_ context.Context, _ pack.Kind, _ uint64, stored []byte, id chunk.ID, plain uint32, refs []chunk.Ref) error {
	if p.size+len(stored) > maxPeeked {
		return errPeeked
	}
	p.size += len(stored)
	p.frames = append(p.frames, peekedFrame{bytes.Clone(stored), id, plain, append([]chunk.Ref(nil), refs...)})
	return nil
}

// addPeeked caches the nodes of p, and adds their frames to the target unless it already has them.
func (n *nodes) addPeeked(ctx context.Context, p *Peeked) error {
	if p == nil || p.disk != n.r.o.Disk {
		return nil
	}
	for _, f := range p.frames {
		if err := n.r.verifyChunks(ctx, f.stored, f.refs, n.keep); err != nil {
			return err
		}
		if missing, err := n.r.target.Missing(ids(f.refs)); err != nil {
			return err
		} else if len(missing) == 0 {
			continue
		}
		if err := n.r.target.Add(ctx, pack.Nodes, 0, f.stored, f.id, f.plain, f.refs); err != nil {
			return err
		}
	}
	return nil
}

// roots reads the roots of the manifest and the frame table, and prefetches the top node of each.
func (n *nodes) roots(ctx context.Context, d Identity) (manifest.Root, manifest.Table, error) {
	if err := n.prefetch(ctx, []chunk.ID{d.Root, d.Table}); err != nil {
		return manifest.Root{}, manifest.Table{}, err
	}
	root, table, err := open(ctx, n, d)
	if err != nil || root.Top.IsZero() {
		return root, table, err
	}
	return root, table, n.prefetch(ctx, []chunk.ID{root.Top, table.Top})
}
