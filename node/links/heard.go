package links

import (
	"context"
	"time"

	"loggia/api/peer"
	"loggia/gallery"
)

// Heard records that a node has pinged this one, or has answered it by gossip. That says nothing about the link to it.
func (t *Table) Heard(from gallery.NodeID) {
	t.update(from, func(l *ownLink) { l.heard = time.Now() })
}

// LastHeard returns when this node last had a response or another sign of life from a node, or else zero.
func (t *Table) LastHeard(node gallery.NodeID) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch l := t.own[node]; {
	case node == t.self:
		return time.Now()
	case l == nil:
		return time.Time{}
	case l.heard.After(l.responded):
		return l.heard
	default:
		return l.responded
	}
}

// HeardBy asks the node via when it last heard of some nodes. It leaves out those of which via knows nothing.
func (t *Table) HeardBy(ctx context.Context, peers Peers, via gallery.NodeID, nodes []gallery.NodeID) map[gallery.NodeID]time.Time {
	request := peer.LinkExchange{Sought: nodes}
	t.update(via, func(l *ownLink) { request.Cursor = l.cursor })
	began := time.Now()
	response, err := peers.ExchangeLinks(ctx, via, request)
	if err != nil {
		return nil
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	t.ownLocked(via).cursor = response.Cursor
	t.mergeLocked(response.Rows)
	heard := map[gallery.NodeID]time.Time{}
	for _, id := range nodes {
		if age, known := response.Heard[id]; known {
			heard[id] = began.Add(-max(age, 0))
		}
	}
	return heard
}
