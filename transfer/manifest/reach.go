package manifest

import (
	"context"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
)

// Visitor holds the callbacks of a tree walk. Leaf and Fault may be nil.
type Visitor struct {
	// Enter is called before a node is read. If it returns false, the node's subtree is skipped.
	Enter func(id chunk.ID) (bool, error)
	// Leaf is called for every manifest leaf that is read.
	Leaf func(*Leaf) error
	// Fault is called for a node that cannot be read. If it returns nil, the walk skips that subtree and continues.
	// Without Fault, the error ends the walk.
	Fault func(error) error
}

// Reach walks a manifest, parents before children, and returns the root node, which it always reads. It does not read
// subtrees that Enter rejects, so walking many similar disks costs only their differences.
func Reach(ctx context.Context, g Getter, root chunk.ID, v Visitor) (Root, error) {
	in, err := v.Enter(root)
	if err != nil {
		return Root{}, err
	}
	r, err := Open(ctx, g, root)
	if err != nil || !in {
		return r, err
	}
	w := reach{
		Visitor: v,
		get:     g,
		magic:   magicInner,
		spans:   r.Shape().Spans(),
		leaf: func(ref SpanRef) error {
			l, err := ReadLeaf(ctx, g, r, ref)
			if err != nil {
				return v.fault(err)
			}
			if v.Leaf == nil {
				return nil
			}
			return v.Leaf(l)
		},
	}
	return r, w.top(ctx, r.Shape(), SpanRef{ID: r.Top, Sums: r.sums()})
}

// ReachDisk walks a manifest and then its frame table, unless table is zero.
func ReachDisk(ctx context.Context, g Getter, root, table chunk.ID, v Visitor) error {
	r, err := Reach(ctx, g, root, v)
	if err != nil || table.IsZero() {
		return err
	}
	return ReachTable(ctx, g, r, table, v)
}

// ReachTable is like Reach for a manifest's frame table, and also calls Enter for the continuations of leaves. It reads
// no manifest leaves, so it does not validate the table against them.
func ReachTable(ctx context.Context, g Getter, r Root, table chunk.ID, v Visitor) error {
	if in, err := v.Enter(table); err != nil || !in {
		return err
	}

	t, err := OpenTable(ctx, g, table, r)
	if err != nil {
		return err
	}

	w := reach{
		Visitor: v,
		get:     g,
		magic:   magicTableInner,
		spans:   r.Shape().Spans(),
		leaf: func(ref SpanRef) error {
			node, err := fetch(ctx, g, ref.ID)
			if err != nil {
				return v.fault(err)
			}
			parts, err := continuations(node)
			if err != nil {
				return v.fault(err)
			}
			for _, id := range parts {
				if _, err := v.Enter(id); err != nil {
					return err
				}
			}
			return nil
		},
	}
	return w.top(ctx, r.Shape(), SpanRef{ID: t.Top, Sums: t.sums()})
}

func (v *Visitor) fault(err error) error {
	if v.Fault == nil {
		return err
	}
	return v.Fault(err)
}

func continuations(node []byte) ([]chunk.ID, error) {
	d := decoder{b: node}
	d.header(magicTableLeaf)
	ids := make([]chunk.ID, d.count(digest.Size))
	for i := range ids {
		ids[i] = d.digest()
	}
	return ids, d.err
}

type reach struct {
	Visitor
	get   Getter
	magic string
	spans int64
	leaf  func(SpanRef) error
}

func (w *reach) top(ctx context.Context, s Shape, ref SpanRef) error {
	if ref.ID.IsZero() {
		return nil
	}
	if in, err := w.Enter(ref.ID); err != nil || !in {
		return err
	}
	return w.visit(ctx, s.Height(), ref)
}

// visit walks a subtree. The tree's height bounds the recursion.
func (w *reach) visit(ctx context.Context, number int, ref SpanRef) error {
	if number == 0 {
		return w.leaf(ref)
	}
	children, _, err := readInner(ctx, w.get, w.magic, number, ref, w.spans)
	if err != nil {
		return w.fault(err)
	}
	entered := children[:0]
	for _, c := range children {
		in, err := w.Enter(c.id)
		if err != nil {
			return err
		}
		if in {
			entered = append(entered, c)
		}
	}
	prefetch := newLookahead(w.get)
	for i, c := range entered {
		prefetch.next(ctx, entered[i:])
		below := SpanRef{Span: ref.Span + int64(c.slot)*width(number-1), ID: c.id, Sums: c.sums}
		if err := w.visit(ctx, number-1, below); err != nil {
			return err
		}
	}
	return nil
}
