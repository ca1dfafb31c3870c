package node

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"

	"loggia/gallery"
)

const flushDownloadsTimeout = 5 * time.Second

// flushAllDownloads has every node commit its download counts. The error names one that has not.
func (n *Node) flushAllDownloads(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, flushDownloadsTimeout)
	defer cancel()
	var g errgroup.Group
	for _, row := range n.m.View().Nodes("") {
		g.Go(func() (err error) {
			if row.ID == n.id.Node {
				err = n.downloads.Flush(ctx)
			} else {
				err = n.peers.FlushDownloads(ctx, row.ID)
			}
			if err != nil {
				n.log.Debug("cannot collect download counts", "node", row.ID, "error", err)
				return fmt.Errorf("a node in %s has not reported its downloads", row.Region)
			}
			return nil
		})
	}
	return g.Wait()
}

func (n *Node) flushDownloadsForPeer(r *http.Request) error {
	if from, err := peerOf(r); err != nil || n.m.View().Node(from) == nil {
		return gallery.ErrForbidden
	}
	return n.downloads.Flush(r.Context())
}
