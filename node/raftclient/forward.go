package raftclient

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"sync/atomic"

	"loggia/api/peer"
	"loggia/gallery"
)

// Forwarder forwards a node's writes to the leader. It is safe for concurrent use.
//
// If the response is missing or incomplete, its methods fail with gallery.ErrUnknownOutcome, because the leader may
// have received the write. If no connection was made, they fail with gallery.ErrNoLeader, and nothing was changed.
type Forwarder struct{ Peers *peer.Client }

// Propose implements ProposalForwarder.
func (f Forwarder) Propose(ctx context.Context, leader gallery.NodeID, data []byte) ([]byte, error) {
	var m connTrace
	out, err := f.Peers.Propose(m.trace(ctx), leader, data)
	if err != nil && !fromLeader(err) {
		err = m.noResponse("propose", leader, err)
	}
	return out, err
}

// Forward forwards a client's write request and returns the leader's response, whatever its status. The caller closes
// the response body.
func (f Forwarder) Forward(r *http.Request, leader gallery.NodeID, body []byte) (*http.Response, error) {
	var m connTrace
	resp, err := f.Peers.Forward(r.WithContext(m.trace(r.Context())), leader, body)
	if err != nil {
		err = m.noResponse("forward to the leader", leader, err)
	}
	return resp, err
}

// connTrace records whether a request got a connection, and so may have been sent.
type connTrace struct{ connected atomic.Bool }

func (m *connTrace) trace(ctx context.Context) context.Context {
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { m.connected.Store(true) }})
}

// noResponse returns the error for a request that got no response.
func (m *connTrace) noResponse(op string, leader gallery.NodeID, err error) error {
	if !m.connected.Load() { // an election is about to begin, and clients wait for those
		return &gallery.Error{Kind: gallery.ErrNoLeader, Op: op, Message: "the leader cannot be reached", Err: err}
	}
	return &gallery.Error{Kind: gallery.ErrUnknownOutcome, Op: op, Resource: string(leader),
		Message: "the leader did not respond; the write may or may not have taken effect", Err: err}
}

// fromLeader reports whether err is the leader's own refusal. Such an error has no operation and no local cause.
func fromLeader(err error) bool {
	var call *url.Error
	var g *gallery.Error
	return !errors.As(err, &call) && errors.As(err, &g) && g.Op == ""
}
