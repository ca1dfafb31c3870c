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

// worthAnotherAddress reports whether an error response describes the node or the way to it, and not the request.
// An upload keeps its position in the queue of a busy node.
func worthAnotherAddress(err error) bool {
	return !full(err) && (errors.Is(err, gallery.ErrUnavailable) || errors.Is(err, gallery.ErrNoLeader) ||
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
