package peer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"strings"
	"time"

	"loggia/api/respond"
	"loggia/gallery"
)

const (
	termPath  = "/peer/v1/term"
	linksPath = "/peer/v1/links"
	maxRow    = 1 << 20 // bytes of one node's links

	// A request is overdue when it has had no response for this long. Have waits a few seconds on purpose.
	overdue         = 3 * time.Second
	overdueLongPoll = 10 * time.Second
)

// LinkObserver learns from a Client's requests which nodes respond. *links.Table implements it.
type LinkObserver interface {
	Succeeded(to gallery.NodeID, rtt time.Duration)
	// FailedSince reports the failure of an attempt to connect that started at began.
	FailedSince(to gallery.NodeID, began time.Time, err error)
	// Suspect reports a request that is overdue or has failed, which need not be the fault of the link.
	Suspect(to gallery.NodeID)
}

// Observe reports the outcome of all requests to o. Call it before the first request.
func (c *Client) Observe(o LinkObserver) { c.transport.observer = o }

// observedTransport is the transport of all requests to nodes.
type observedTransport struct {
	*http.Transport
	observer LinkObserver // may be nil
}

func (t *observedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if t.observer == nil {
		return t.Transport.RoundTrip(r)
	}
	node, limit := gallery.NodeID(r.URL.Host), overdue
	if strings.HasSuffix(r.URL.Path, "/have") {
		limit = overdueLongPoll
	}
	timer := time.AfterFunc(limit, func() { t.observer.Suspect(node) })
	defer timer.Stop()

	response, err := t.Transport.RoundTrip(r)
	if err != nil {
		if !errors.Is(r.Context().Err(), context.Canceled) {
			t.observer.Suspect(node)
		}
		return nil, err
	}
	t.observer.Succeeded(node, 0)
	if response.ContentLength < 0 {
		response.Body = &observedStream{response.Body, t.observer, node, time.Now()}
	}
	return response, nil
}

// observedStream reports arriving data once per second. A link that is too full for a ping then still counts as up.
type observedStream struct {
	io.ReadCloser
	observer LinkObserver
	node     gallery.NodeID
	reported time.Time
}

func (s *observedStream) Read(p []byte) (int, error) {
	n, err := s.ReadCloser.Read(p)
	// A read that fails returns the start of an HTTP chunk, however long ago that arrived.
	if n > 0 && err == nil && time.Since(s.reported) >= time.Second {
		s.reported = time.Now()
		s.observer.Succeeded(s.node, 0)
	}
	return n, err
}

// Pong is the response to a ping. Releases without a table of links send only the term.
type Pong struct {
	Term     uint64 `json:"n"`
	Cursor   uint64 `json:"c,omitempty"` // changes whenever the node has new rows
	NoLeader bool   `json:"noLeader,omitempty"`
}

// Ping sends a node of any release a small request. rtt does not include the time to connect.
func (c *Client) Ping(ctx context.Context, node gallery.NodeID) (pong Pong, rtt time.Duration, err error) {
	var connected time.Time
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected = time.Now() }}
	if err := c.json(httptrace.WithClientTrace(ctx, trace), http.MethodGet, node, termPath, &pong); err != nil {
		return Pong{}, 0, err
	}
	return pong, time.Since(connected), nil
}

// LinkRow is what one node has observed about its links to others.
type LinkRow struct {
	Node     gallery.NodeID `json:"node"`
	Version  uint64         `json:"version"`            // a higher one replaces the row
	Declines bool           `json:"declines,omitempty"` // the node should not be made the leader
	Links    []Link         `json:"links,omitempty"`
}

// Link is an entry of a LinkRow.
type Link struct {
	To      gallery.NodeID `json:"to"`
	Down    bool           `json:"down,omitempty"`
	Age     time.Duration  `json:"age"` // of the state, so that clocks need not agree
	RTT     time.Duration  `json:"rtt,omitempty"`
	Error   string         `json:"error,omitempty"`
	Outages int            `json:"outages,omitempty"`
}

// LinkExchange is both the request and the response with which nodes share their tables. A request has the caller's
// own row and the cursor of its last response. The response has the rows that have changed since.
type LinkExchange struct {
	Cursor uint64    `json:"cursor"`
	Rows   []LinkRow `json:"rows"`

	// A request may seek nodes. The response then says how long ago the responder last heard of each, if it has.
	Sought []gallery.NodeID                 `json:"sought,omitempty"`
	Heard  map[gallery.NodeID]time.Duration `json:"heard,omitzero"`
}

// PingObserver calls pinged for each ping that it passes on to next.
func PingObserver(pinged func(from gallery.NodeID), node func(*http.Request) (gallery.NodeID, error), next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == termPath {
			if from, err := node(r); err == nil {
				pinged(from)
			}
		}
		next.ServeHTTP(w, r)
	})
}

// ExchangeLinks shares rows with a node whose Pong has a cursor.
func (c *Client) ExchangeLinks(ctx context.Context, node gallery.NodeID, own LinkExchange) (out LinkExchange, err error) {
	body, err := json.Marshal(own)
	if err != nil {
		return out, err
	}
	response, err := c.request(ctx, http.MethodPost, node, linksPath, body)
	if err != nil {
		return out, err
	}
	defer response.Body.Close()
	if err := json.NewDecoder(io.LimitReader(response.Body, maxJSON)).Decode(&out); err != nil {
		return out, fmt.Errorf("response of node %s: %w", node, err)
	}
	return out, nil
}

// OwnLinks asks a node for all its known links, including those that it does not share by itself.
func (c *Client) OwnLinks(ctx context.Context, node gallery.NodeID) (links []Link, err error) {
	err = c.json(ctx, http.MethodGet, node, linksPath, &links)
	return links, err
}

func (h *handler) exchangeLinks(w http.ResponseWriter, r *http.Request) {
	var in LinkExchange
	if err := json.NewDecoder(respond.Body(w, r, maxRow)).Decode(&in); err != nil {
		respond.Error(h.log, w, r, &gallery.Error{Kind: gallery.ErrInvalid, Field: "body", Err: err})
		return
	}
	respond.JSON(w, http.StatusOK, h.s.ExchangeLinks(nodeOf(r.Context()), in))
}
