package client

import (
	"errors"

	"loggia/gallery"
)

// failures collects why the addresses that one call has tried did not serve it.
type failures struct {
	responses []error // error responses that another address may not repeat
	network   []error
	maybe     bool // a write may have reached a node whose response was lost
}

// worthAnotherAddress reports whether an error response is about the node or the network, and not about the request. A
// busy node does not count, since an upload keeps its position in that node's queue.
func worthAnotherAddress(err error) bool {
	return !nodeFull(err) && (errors.Is(err, gallery.ErrUnavailable) || errors.Is(err, gallery.ErrNoLeader) ||
		errors.Is(err, gallery.ErrUnknownOutcome) || errors.Is(err, ErrRejected))
}

// err returns the failure that decides what the caller does next: an unknown outcome comes first, and a temporary
// failure before a permanent one. A response says more than a network error.
func (f *failures) err(k call) error {
	op := k.method + " " + k.path
	if f.maybe {
		return &gallery.Error{Kind: gallery.ErrUnknownOutcome, Op: op, Err: errors.Join(f.network...)}
	}
	for _, kind := range []error{gallery.ErrUnknownOutcome, gallery.ErrNoLeader, gallery.ErrUnavailable, ErrRejected} {
		for _, err := range f.responses {
			if errors.Is(err, kind) {
				return err
			}
		}
	}
	return &gallery.Error{Kind: gallery.ErrUnavailable, Op: op, Err: errors.Join(f.network...)}
}

// Failover returns a function that is like Next, but does nothing if the client has switched addresses meanwhile. Call
// Failover before a request and the function after its timeout, so that concurrent timeouts cause only one switch.
func (c *Client) Failover() (next func()) {
	start := c.current.Load()
	return func() { c.prefer(start, start+1) }
}
