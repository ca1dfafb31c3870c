package manifest

import (
	"context"
	"slices"
)

// Pair is a disk's manifest and frame table. The zero Pair is an empty disk, against which every span differs.
type Pair struct {
	Root  Root
	Table Table
}

// TableDiff compares the disks before and after in address order. It calls changed for each span of after whose
// manifest leaf or table leaf differs from before. It calls equal for each subtree that is the same in both disks, with
// its spans, which may include holes, and its table sums. The sums of all calls add up to those of after's table.
//
// Equal subtrees are not read, so the cost is proportional to the difference. Spans that only before has are skipped.
// An error from changed ends the comparison. TableDiff returns ErrInvalid if the span lengths differ, or if only one of
// after's trees has a leaf for some span.
func TableDiff(ctx context.Context, g Getter, before, after Pair,
	changed func(leaf, table SpanRef) error, equal func(first, spans int64, sums Sums)) error {
	level := after.Root.Shape().Height()
	d := tableDiffer{get: g, before: before, after: after, changed: changed, equal: equal}
	var old subtrees
	if !before.Root.Top.IsZero() {
		if before.Root.Params.Span != after.Root.Params.Span {
			return invalid("spans of %d and %d bytes", before.Root.Params.Span, after.Root.Params.Span)
		}
		old = before.top()
		level = max(level, old.leaf.level)
	}
	return d.diff(ctx, level, 0, old, after.top())
}

// subtrees holds the nodes that cover the same spans in one disk's manifest (leaf) and frame table (table). Both are
// nil if those spans are holes.
type subtrees struct{ leaf, table *treeNode }

func (p Pair) top() subtrees {
	leaf := topAt(p.Root)
	if leaf == nil {
		return subtrees{}
	}
	return subtrees{leaf, &treeNode{level: leaf.level, child: child{id: p.Table.Top, sums: p.Table.sums()}}}
}

type tableDiffer struct {
	get           Getter
	before, after Pair
	changed       func(leaf, table SpanRef) error
	equal         func(first, spans int64, sums Sums)
}

// diff compares a, from the disk before, with b, from the disk after. Both are at the given level and start at span base.
func (d *tableDiffer) diff(ctx context.Context, level int, base int64, a, b subtrees) error {
	switch {
	case b.leaf == nil && b.table == nil:
		return nil
	case b.leaf == nil || b.table == nil:
		return invalid("table and manifest differ at span %d", base)
	case a.same(b):
		d.equal(base, min(width(level), d.after.Root.Shape().Spans()-base), b.table.sums)
		return nil
	case level == 0:
		return d.changed(SpanRef{Span: base, ID: b.leaf.id, Sums: b.leaf.sums}, SpanRef{Span: base, ID: b.table.id, Sums: b.table.sums})
	}
	as, err := d.children(ctx, d.before, level, base, a)
	if err != nil {
		return err
	}
	bs, err := d.children(ctx, d.after, level, base, b)
	if err != nil {
		return err
	}
	for _, slot := range slots(bs.leaf, bs.table) {
		if err := d.diff(ctx, level-1, base+int64(slot)*width(level-1), as.at(slot), bs.at(slot)); err != nil {
			return err
		}
	}
	return nil
}

// same reports whether a and b have the same manifest node and the same table node, and so need not be read.
func (a subtrees) same(b subtrees) bool {
	return a.leaf != nil && a.table != nil && a.leaf.level == b.leaf.level && a.leaf.id == b.leaf.id && a.table.id == b.table.id
}

// childSubtrees holds the children of a manifest node and of the matching table node, by slot, so that diff can descend
// both trees together.
type childSubtrees struct{ leaf, table map[byte]*treeNode }

func (b childSubtrees) at(slot byte) subtrees { return subtrees{b.leaf[slot], b.table[slot]} }

func (d *tableDiffer) children(ctx context.Context, p Pair, level int, base int64, at subtrees) (childSubtrees, error) {
	leaf, err := readChildren(ctx, d.get, magicInner, p.Root.Shape(), level, base, at.leaf)
	if err != nil {
		return childSubtrees{}, err
	}
	table, err := readChildren(ctx, d.get, magicTableInner, p.Root.Shape(), level, base, at.table)
	return childSubtrees{leaf, table}, err
}

// treeNode is a node of one tree and its level. A nil *treeNode is a hole.
type treeNode struct {
	level int
	child
}

func topAt(r Root) *treeNode {
	if r.Top.IsZero() {
		return nil
	}
	return &treeNode{level: r.Shape().Height(), child: child{id: r.Top, sums: r.sums()}}
}

// readChildren returns the children of h by slot. The tree of a smaller disk may not reach up to level. Its top node is
// then returned as the only child, in slot 0.
func readChildren(ctx context.Context, g Getter, magic string, shape Shape,
	level int, base int64, h *treeNode) (map[byte]*treeNode, error) {
	if h == nil {
		return nil, nil
	}
	if h.level < level {
		return map[byte]*treeNode{0: h}, nil
	}
	nodes, _, err := readInner(ctx, g, magic, level, SpanRef{Span: base, ID: h.id, Sums: h.sums}, shape.Spans())
	if err != nil {
		return nil, err
	}
	out := make(map[byte]*treeNode, len(nodes))
	for _, c := range nodes {
		out[c.slot] = &treeNode{level: level - 1, child: c}
	}
	return out, nil
}

func slots(a, b map[byte]*treeNode) []byte {
	var all []byte
	for s := range a {
		all = append(all, s)
	}
	for s := range b {
		if _, both := a[s]; !both {
			all = append(all, s)
		}
	}
	slices.Sort(all)
	return all
}
