package client

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"loggia/api/v1"
	"loggia/internal/httpclient"
)

// stallTimeout is the default of Options.StallTimeout. It is long because the node's store may be slow.
const stallTimeout = time.Minute

// These are the values of call.slow. Each is the number of stall timeouts for which a silent call is kept open if the
// address responds but does not say whether a node is working on the call, as a proxy may.
const (
	slowCall     = 15
	verySlowCall = 24 * 60
)

// send sends the request of a call, and ends it if it makes no progress. Every request to a node passes through here.
func (c *Client) send(req *http.Request, k call) (*http.Response, error) {
	stall := httpclient.Stall{Timeout: c.stallTimeout + k.held}
	if k.slow > 0 {
		id := rand.Text()
		query := req.URL.Query()
		query.Set(v1.TrackParam, id)
		req.URL.RawQuery = query.Encode()
		base := &url.URL{Scheme: req.URL.Scheme, Host: req.URL.Host}
		stall.Working = func(ctx context.Context, silent time.Duration) bool {
			working, known := c.working(ctx, base, id)
			return working || !known && silent < time.Duration(k.slow)*c.stallTimeout
		}
	}

	resp, err := stall.Do(c.http, req)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		c.dropConnectionsAfter(err)
		failed.URL, _, _ = strings.Cut(failed.URL, "?")
		failed.Err = httpclient.ExplainIssuer(failed.Err)
		if c.transport.dial == nil {
			failed.Err = httpclient.ExplainProxy(req, failed.Err)
		}
	}
	return resp, err
}

// dropConnectionsAfter closes the idle connections if err is a stall. Whatever made one connection stall, such as a
// firewall that has lost its state, has probably broken the idle ones too.
func (c *Client) dropConnectionsAfter(err error) {
	if errors.Is(err, httpclient.ErrStalled) {
		c.http.CloseIdleConnections()
	}
}

// stateRequests is how often working asks at most. One failed connection says nothing about the call's own.
const stateRequests = 5

// stateResult is the outcome of one request for the state of a call.
type stateResult struct {
	status int              // 0 without a response
	state  *v1.RequestState // nil if the response has none
}

// working asks a node on new connections whether it is receiving or serving the request with the given id. For half a
// stall timeout, it repeats the question beside those that are still open. known is false if the address responds, but not
// with the state of the request. An address that never responds counts as known not to be working.
func (c *Client) working(ctx context.Context, base *url.URL, id string) (working, known bool) {
	limit := c.stallTimeout / 2
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	results := make(chan stateResult, stateRequests)
	for i := range stateRequests {
		timer := time.AfterFunc(limit/stateRequests*time.Duration(i), func() { results <- c.requestState(ctx, base, id) })
		defer timer.Stop()
	}

	responded := false
	for range stateRequests {
		select {
		case r := <-results:
			if r.state != nil {
				return r.state.Running && r.state.BlockedSeconds < limit.Seconds(), true
			}
			responded = responded || r.status != 0
		case <-ctx.Done():
			return false, !responded
		}
	}
	return false, !responded
}

func (c *Client) requestState(ctx context.Context, base *url.URL, id string) stateResult {
	c.http.CloseIdleConnections()
	resp, _, err := c.try(ctx, base, call{method: get, path: escape("v1", "requests", id), pin: true})
	if err != nil {
		return stateResult{}
	}
	defer resp.Body.Close()
	var state v1.RequestState
	if resp.StatusCode != http.StatusOK || json.NewDecoder(io.LimitReader(resp.Body, 4<<10)).Decode(&state) != nil {
		return stateResult{status: resp.StatusCode}
	}
	return stateResult{status: resp.StatusCode, state: &state}
}
