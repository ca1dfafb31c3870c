package member

import (
	"context"
	"errors"
	"net/http"
	"time"

	"loggia/api/peer"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/node/links"
)

// linkDownTimeout is how long a forwarded request outlasts the failure of its link. TCP bridges a shorter outage.
const linkDownTimeout = 15 * time.Second

var errLinkDown = errors.New("the node does not respond")

// Forwarder forwards clients' requests that may take any time, such as a scrub. Instead of a timeout, the table of links
// tells a silent node from a busy one.
type Forwarder struct {
	Self  gallery.NodeID
	Links *links.Table
	Peers *peer.Client
}

// Forward returns a node's response. It watches the link until the context of r ends.
func (f Forwarder) Forward(r *http.Request, to gallery.NodeID, body []byte) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(r.Context())
	go func() {
		defer cancel(errLinkDown)
		for down := time.Duration(0); down < linkDownTimeout && backoff.Sleep(ctx, time.Second) == nil; {
			down += time.Second
			if f.Links.Link(f.Self, to).State != links.Down {
				down = 0
			}
		}
	}()
	return f.Peers.Forward(r.WithContext(ctx), to, body)
}
