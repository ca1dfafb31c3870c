package node

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"loggia/gallery"
)

const flushDownloadsTimeout = 5 * time.Second

// flushAllDownloads implements service.Options.FlushDownloads.
func (n *Node) flushAllDownloads(ctx context.Context, skip []gallery.RegionName) (failed []gallery.RegionName) {
	ctx, cancel := context.WithTimeout(ctx, flushDownloadsTimeout)
	defer cancel()
	nodes := n.machine.View().Nodes("")
	errs := make([]error, len(nodes))
	var requests sync.WaitGroup
	for i, row := range nodes {
		switch {
		case slices.Contains(skip, row.Region):
		case row.ID == n.id.Node:
			requests.Go(func() { errs[i] = n.downloads.Flush(ctx) })
		default:
			requests.Go(func() { errs[i] = n.peers.FlushDownloads(ctx, row.ID) })
		}
	}
	requests.Wait()
	for i, row := range nodes {
		if errs[i] != nil {
			n.log.Debug("cannot collect download counts", "node", row.ID, "error", errs[i])
			failed = append(failed, row.Region)
		}
	}
	slices.Sort(failed)
	return slices.Compact(failed)
}

func (n *Node) flushDownloadsForPeer(r *http.Request) error {
	if from, err := peerOf(r); err != nil || n.machine.View().Node(from) == nil {
		return gallery.ErrForbidden
	}
	return n.downloads.Flush(r.Context())
}
