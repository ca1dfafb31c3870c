// Package paging cuts lists into pages, and keeps a client that reads them from going in circles.
package paging

import (
	"cmp"
	"iter"
	"slices"
)

// After returns the rows whose key is above a cursor, in the order of their keys. The rows may be in any order. Keys must
// be unique and not empty.
func After[T any](rows []T, key func(T) string, cursor string) iter.Seq[T] {
	type keyedRow struct {
		key   string
		index int
	}
	var rest []keyedRow
	for i, row := range rows {
		if k := key(row); k > cursor {
			rest = append(rest, keyedRow{k, i})
		}
	}
	slices.SortFunc(rest, func(a, b keyedRow) int { return cmp.Compare(a.key, b.key) })
	return func(yield func(T) bool) {
		for _, row := range rest {
			if !yield(rows[row.index]) {
				return
			}
		}
	}
}

// Pager decides where a page ends. It is offered the rows after the request's cursor, in their order. The next cursor is
// the page's last key, so additions and deletions between two requests do not shift the pages.
type Pager struct {
	Limit int // rows; 0 for no limit

	rows int
	last string
	next string
}

// Add reports whether the row with this key is part of the page.
func (p *Pager) Add(key string) bool {
	if p.Limit > 0 && p.rows == p.Limit {
		p.next = p.last
		return false
	}
	p.rows++
	p.last = key
	return true
}

// Close ends the page before its limit, for example because of its size. An empty page stays open for one row.
func (p *Pager) Close() { p.Limit = max(p.rows, 1) }

// Next returns the cursor of the next page, or "" if every offered row is part of this one.
func (p *Pager) Next() string { return p.next }
