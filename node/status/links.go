package status

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/node/links"
)

// maxAskedForLinks limits the nodes that one request asks for the links that they do not share by themselves.
const maxAskedForLinks = 16

// Links implements status.Service. It needs no leader.
func (b *Board) Links(ctx context.Context, regionName string) ([]v1.RegionLink, error) {
	v := b.o.State.View()
	region := gallery.NormalizeRegion(regionName)
	if regionName != "" && v.Region(region) == nil {
		return nil, &gallery.Error{
			Kind:     gallery.ErrNotFound,
			Op:       "list links",
			Resource: regionName,
			Message:  "no such region; see loggia region list",
		}
	}

	backlogs := LinkBacklogs(v)
	interest := map[gallery.RegionName]int{}
	for link := range backlogs {
		interest[link.To] = 1
	}
	interest[region] = 2
	nodes := v.Nodes("")
	slices.SortStableFunc(nodes, func(a, b *gallery.Node) int { return interest[b.Region] - interest[a.Region] })

	all := regionLinks(nodes, b.linksOf(ctx, nodes), backlogs)
	return slices.DeleteFunc(all, func(l v1.RegionLink) bool {
		return region != "" && l.Region != string(region) && l.Peer != string(region)
	}), nil
}

// linksOf returns the links of each node. It asks the first ones, and takes the rest from the table.
func (b *Board) linksOf(ctx context.Context, nodes []*gallery.Node) []map[gallery.NodeID]links.Link {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	rows := make([]map[gallery.NodeID]links.Link, len(nodes))
	var requests sync.WaitGroup
	for i, n := range nodes {
		if !b.o.Roster.Missing(n.ID) { // otherwise its row may be out of date
			rows[i] = b.o.Roster.Links.From(n.ID)
		}
		if i < maxAskedForLinks && n.ID != b.o.Self && b.o.Roster.Reaches(n.ID) {
			requests.Go(func() {
				if own, err := b.o.Peers.OwnLinks(ctx, n.ID); err == nil {
					rows[i] = links.Decode(own)
				}
			})
		}
	}
	requests.Wait()
	for _, row := range rows {
		for to, l := range row {
			if l.State == links.Down && b.o.Roster.Missing(to) {
				l.Error = "the node is down (" + l.Error + ")"
				row[to] = l
			}
		}
	}
	return rows
}

// regionLinks combines the links of nodes, rows[i] being those of nodes[i]. Failed links come first, then backlogs.
func regionLinks(nodes []*gallery.Node, rows []map[gallery.NodeID]links.Link, backlogs map[RegionLink]LinkBacklog) []v1.RegionLink {
	found := map[[2]gallery.RegionName]*v1.RegionLink{}
	entry := func(region, peer gallery.RegionName) *v1.RegionLink {
		key := [2]gallery.RegionName{region, peer}
		if found[key] == nil {
			found[key] = &v1.RegionLink{Region: string(region), Peer: string(peer), State: v1.LinkUnknown}
		}
		return found[key]
	}
	for i, from := range nodes {
		for _, to := range nodes {
			if l, known := rows[i][to.ID]; known {
				addLink(entry(from.Region, to.Region), from, to, l)
			}
		}
	}
	for flow, backlog := range backlogs {
		l := entry(flow.To, flow.From) // the receiver connects to the source
		l.BacklogReplicas, l.BacklogBytes = backlog.Replicas, backlog.Bytes
	}

	out := []v1.RegionLink{}
	for _, l := range found {
		if l.Region != l.Peer || len(l.Failures) > 0 {
			out = append(out, *l)
		}
	}
	slices.SortFunc(out, func(a, b v1.RegionLink) int {
		return cmp.Or(min(len(b.Failures), 1)-min(len(a.Failures), 1), cmp.Compare(b.BacklogBytes, a.BacklogBytes),
			cmp.Compare(a.Region, b.Region), cmp.Compare(a.Peer, b.Peer))
	})
	return out
}

// addLink adds a link between two nodes to that between their regions, which has the last change and the lowest RTT.
func addLink(sum *v1.RegionLink, from, to *gallery.Node, l links.Link) {
	state := v1.LinkUp
	if l.State == links.Down {
		state = v1.LinkDown
		sum.Failures = append(sum.Failures, v1.LinkFailure{From: from.Address, To: to.Address, Error: l.Error})
	} else if rtt := l.RTT.Seconds(); rtt > 0 && (sum.RTT == 0 || rtt < sum.RTT) {
		sum.RTT = rtt
	}
	if sum.State != v1.LinkUnknown && sum.State != state {
		state = v1.LinkDegraded
	}
	sum.State = state
	if l.Since.After(sum.Since) {
		sum.Since = l.Since.UTC().Truncate(time.Second)
	}
}
