package links

import (
	"maps"
	"slices"
	"time"

	"loggia/api/peer"
	"loggia/gallery"
)

const (
	// maxSharedFailures limits the failed links to non-voters in a non-voter's row, so that the table stays small in a
	// partition. Others show when an operator asks the node.
	maxSharedFailures = 16
	// A new round-trip time is shared if it differs by minRTTChange, and by half of the smaller one.
	minRTTChange = 10 * time.Millisecond
)

// row is what a node has shared about its links.
type row struct {
	version  uint64
	cursor   uint64 // of this table, when it stored the row
	declines bool
	links    map[gallery.NodeID]Link
}

// Cursor returns a number that changes whenever the table stores a row. It is never 0.
func (t *Table) Cursor() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.cursor
}

// Exchange stores a caller's row, and returns the rows that it has not received from this table yet.
func (t *Table) Exchange(from gallery.NodeID, in peer.LinkExchange) peer.LinkExchange {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mergeLocked(in.Rows)
	if l := t.own[from]; l != nil && l.State == Down { // the node may just have started
		l.pinged = time.Time{}
		t.suspectLocked(l)
	}
	out := peer.LinkExchange{Cursor: t.cursor}
	for id, r := range t.rows {
		if r.cursor > in.Cursor || in.Cursor > t.cursor { // a higher cursor is from before this node's restart
			out.Rows = append(out.Rows, r.encode(id))
		}
	}
	return out
}

func (t *Table) mergeLocked(rows []peer.LinkRow) {
	for _, in := range rows {
		switch known := t.rows[in.Node]; {
		case in.Version <= known.version:
		case in.Node == t.self: // from an earlier process, whose clock was ahead
			known.version = in.Version + 1
			t.storeLocked(t.self, known)
		default:
			t.storeLocked(in.Node, row{version: in.Version, declines: in.Declines, links: Decode(in.Links)})
		}
	}
}

func (t *Table) storeLocked(id gallery.NodeID, r row) {
	if id != t.self && !maps.EqualFunc(r.links, t.rows[id].links, func(a, b Link) bool { return a.State == b.State }) {
		t.notifyLocked()
	}
	t.cursor++
	r.cursor = t.cursor
	t.rows[id] = r
}

// publishLocked updates this node's row. It has the watched links and the failed ones, and so does not change while the
// network works, whatever other links are used.
func (t *Table) publishLocked() {
	links, failures := map[gallery.NodeID]Link{}, 0
	for _, id := range slices.Sorted(maps.Keys(t.own)) {
		switch l := t.own[id]; {
		case l.watched && l.current().State != Unknown:
			links[id] = l.Link
		case l.State == Down && failures < maxSharedFailures && t.gossip.Alive(id):
			links[id] = l.Link
			failures++
		}
	}
	similar := func(a, b Link) bool {
		sameRTT := (a.RTT == 0) == (b.RTT == 0) && (a.RTT-b.RTT).Abs() < max(minRTTChange, min(a.RTT, b.RTT)/2)
		return a.State == b.State && a.Since.Equal(b.Since) && sameRTT
	}
	if old := t.rows[t.self]; old.declines != t.declines || !maps.EqualFunc(links, old.links, similar) {
		t.storeLocked(t.self, row{version: old.version + 1, declines: t.declines, links: links})
	}
}

func (r row) encode(id gallery.NodeID) peer.LinkRow {
	return peer.LinkRow{Node: id, Version: r.version, Declines: r.declines, Links: Encode(r.links)}
}

// Encode converts known links, by their targets, for another node.
func Encode(links map[gallery.NodeID]Link) (out []peer.Link) {
	for to, l := range links {
		out = append(out, peer.Link{
			To:      to,
			Down:    l.State == Down,
			Age:     time.Since(l.Since),
			RTT:     l.RTT,
			Error:   l.Error,
			Outages: l.Outages,
		})
	}
	return out
}

// Decode reverses Encode.
func Decode(links []peer.Link) map[gallery.NodeID]Link {
	out := make(map[gallery.NodeID]Link, len(links))
	for _, in := range links {
		l := Link{State: Up, Since: time.Now().Add(-in.Age), RTT: in.RTT, Error: gallery.ErrorText(in.Error), Outages: in.Outages}
		if in.Down {
			l.State = Down
		}
		out[in.To] = l
	}
	return out
}
