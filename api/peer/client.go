package peer

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/budget"
	"loggia/internal/digest"
	"loggia/internal/httpclient"
	"loggia/internal/inflight"
	"loggia/transfer/replicate"
	"loggia/transfer/wire"
)

// Dial connects to a node and verifies its identity.
type Dial func(ctx context.Context, node gallery.NodeID) (net.Conn, error)

// Client sends requests to other nodes over pooled connections. It is safe for concurrent use.
type Client struct {
	http      *http.Client
	transport *observedTransport
	// Limiter enforces bandwidth limits on responses, and may be nil. Set it before the first request for frames.
	Limiter Limiter
	// Budget limits the connections of direct reads, and may be nil. Set it before the first request for frames.
	Budget      *budget.Budget
	directReads *directReads
}

// Log sets the logger for stores that cannot be read directly. Call it before the first request.
func (c *Client) Log(l *slog.Logger) { c.directReads.log = l }

// DirectBytes returns the number of frame bytes that were read directly from other regions' stores.
func (c *Client) DirectBytes() int64 { return c.directReads.bytes.Load() }

func NewClient(dial Dial) *Client {
	t := &observedTransport{}
	connect := func(ctx context.Context, _, addr string) (net.Conn, error) {
		host, _, err := net.SplitHostPort(addr)
		if err != nil {
			return nil, err
		}
		began := time.Now()
		conn, err := dial(ctx, gallery.NodeID(host))
		if err != nil && ctx.Err() == nil && t.observer != nil {
			t.observer.FailedSince(gallery.NodeID(host), began, err)
		}
		return conn, err
	}
	t.Transport = httpclient.Bulk(httpclient.Options{
		Dial:           connect,      // the scheme below is http: dial has done TLS
		MaxIdlePerHost: inflight.Max, // enough for all requests of a replication on a long link
		MaxIdle:        256,          // one to each of 100 regions for status, and those of transfers
		IdleTimeout:    5 * time.Minute,
	})
	t.WriteBufferSize = 64 << 10
	return &Client{http: &http.Client{Transport: t}, transport: t, directReads: newDirectReads()}
}

// CloseIdleConnections drops pooled connections to nodes, which may lead to an address that a node has left.
func (c *Client) CloseIdleConnections() { c.http.CloseIdleConnections() }

// Close ends idle connections.
func (c *Client) Close() {
	c.http.CloseIdleConnections()
	c.directReads.stores.Close()
}

func (c *Client) request(ctx context.Context, method string, node gallery.NodeID, path string,
	body []byte, header ...http.Header) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+string(node)+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	for _, h := range header {
		maps.Copy(req.Header, h)
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, &gallery.Error{Kind: gallery.ErrUnavailable, Op: "call node", Resource: string(node), Err: err}
	}
	if resp.StatusCode/100 == 2 {
		return resp, nil
	}
	defer resp.Body.Close()
	var e v1.ErrorBody
	b, err := io.ReadAll(io.LimitReader(resp.Body, 64<<10))
	if err == nil && json.Unmarshal(b, &e) == nil && e.Error.Code != "" {
		return nil, v1.ToGallery(e.Error)
	}
	return nil, &gallery.Error{
		Kind:     gallery.ErrUnavailable,
		Op:       "call node",
		Resource: string(node),
		Message:  "unexpected response " + resp.Status,
	}
}

// maxJSON limits a JSON response, in bytes.
const maxJSON = 16 << 20

func (c *Client) json(ctx context.Context, method string, node gallery.NodeID, path string, out any) error {
	resp, err := c.request(ctx, method, node, path, nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxJSON)).Decode(out); err != nil {
		return fmt.Errorf("response of node %s: %w", node, err)
	}
	return nil
}

// Propose asks the leader to commit a node's report.
func (c *Client) Propose(ctx context.Context, leader gallery.NodeID, data []byte) ([]byte, error) {
	resp, err := c.request(ctx, http.MethodPost, leader, "/peer/v1/propose", data)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	out, err := io.ReadAll(io.LimitReader(resp.Body, maxJSON))
	if err != nil {
		// The report may have taken effect.
		return nil, &gallery.Error{Kind: gallery.ErrUnknownOutcome, Op: "propose", Err: err}
	}
	return out, nil
}

// Term asks a node for its Raft term.
func (c *Client) Term(ctx context.Context, node gallery.NodeID) (uint64, error) {
	var n number
	return n.N, c.json(ctx, http.MethodGet, node, termPath, &n)
}

// Time returns a node's system time from the Date header of a response, so it is exact to the second.
func (c *Client) Time(ctx context.Context, node gallery.NodeID) (time.Time, error) {
	resp, err := c.request(ctx, http.MethodGet, node, termPath, nil)
	if err != nil {
		return time.Time{}, err
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, io.LimitReader(resp.Body, maxJSON)); err != nil { // drained so that the connection can be reused
		return time.Time{}, fmt.Errorf("response of node %s: %w", node, err)
	}
	return http.ParseTime(resp.Header.Get("Date"))
}

// Understands asks a node for the newest cluster version that it supports.
func (c *Client) Understands(ctx context.Context, node gallery.NodeID) (uint32, error) {
	v, err := c.Versions(ctx, node)
	return v.Newest, err
}

func (c *Client) ReadIndex(ctx context.Context, leader gallery.NodeID) (uint64, error) {
	var n number
	err := c.json(ctx, http.MethodPost, leader, "/peer/v1/read-index", &n)
	return n.N, err
}

// StateHash is the hash of a node's state at one index.
type StateHash struct {
	Hash digest.Digest `json:"hash"`
	Copy bool          `json:"copy,omitempty"` // the node took its state from a leader, and no others have confirmed it
}

// HashAt asks a node for its state's hash at an index.
func (c *Client) HashAt(ctx context.Context, node gallery.NodeID, index uint64) (StateHash, error) {
	var v StateHash
	err := c.json(ctx, http.MethodGet, node, "/peer/v1/hash?index="+strconv.FormatUint(index, 10), &v)
	return v, err
}

// Live asks a node for its transfers.
func (c *Client) Live(ctx context.Context, node gallery.NodeID) ([]Live, error) {
	var l []Live
	err := c.json(ctx, http.MethodGet, node, "/peer/v1/live", &l)
	return l, err
}

// Have asks a node for the pieces of a disk that it has announced after m.
func (c *Client) Have(ctx context.Context, node gallery.NodeID, disk gallery.DiskID, m replicate.Mark) (replicate.Have, error) {
	path := fmt.Sprintf("/peer/v1/disks/%s/have?epoch=%d&seq=%d", disk, m.Epoch, m.Seq)
	resp, err := c.request(ctx, http.MethodGet, node, path, nil)
	if err != nil {
		return replicate.Have{}, err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(io.LimitReader(resp.Body, replicate.MaxHaveSize+1))
	if err != nil {
		return replicate.Have{}, fmt.Errorf("pieces of node %s: %w", node, err)
	}
	return replicate.DecodeHave(b)
}

// busy converts the error of an overloaded node to a *replicate.Busy.
func busy(err error) error {
	var remote *wire.RemoteError
	if !errors.As(err, &remote) || remote.Code != CodeBusy {
		return err
	}
	after, _ := time.ParseDuration(remote.Text) // an invalid value gives 0, the shortest wait
	return &replicate.Busy{After: max(0, after)}
}

// Shares sends this node's use of bandwidth limits to another node, and returns that node's.
func (c *Client) Shares(ctx context.Context, node gallery.NodeID, own Shares) (Shares, error) {
	var out Shares
	body, err := json.Marshal(own)
	if err != nil {
		return out, err
	}
	resp, err := c.request(ctx, http.MethodPost, node, "/peer/v1/shares", body)
	if err != nil {
		return out, err
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxJSON)).Decode(&out); err != nil {
		return out, fmt.Errorf("response of node %s: %w", node, err)
	}
	return out, nil
}

// Forward forwards a client's request to another node, usually the leader, and returns its response.
func (c *Client) Forward(r *http.Request, leader gallery.NodeID, body []byte) (*http.Response, error) {
	req, err := forwardRequest(r, leader, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, &gallery.Error{Kind: gallery.ErrUnavailable, Op: "forward to the leader", Resource: string(leader), Err: err}
	}
	return resp, nil
}

// ForwardStream sends a client's request to a node while its body arrives. body may be read after the call returns.
func (c *Client) ForwardStream(r *http.Request, node gallery.NodeID, body io.Reader) (*http.Response, error) {
	if r.ContentLength == 0 {
		body = nil
	}
	req, err := forwardRequest(r, node, body)
	if err != nil {
		return nil, err
	}
	req.ContentLength = r.ContentLength
	return c.http.Do(req)
}

func forwardRequest(r *http.Request, node gallery.NodeID, body io.Reader) (*http.Request, error) {
	req, err := http.NewRequestWithContext(r.Context(), r.Method, "http://"+string(node)+"/forward"+r.URL.EscapedPath(), body)
	if err != nil {
		return nil, err
	}
	req.URL.RawQuery = r.URL.RawQuery
	for name, v := range r.Header {
		if !strings.EqualFold(name, "Connection") {
			req.Header[name] = v
		}
	}
	return req, nil
}
