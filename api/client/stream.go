package client

import (
	"context"
	"io"
	"time"

	"loggia/gallery"
)

// stallTimeout is how long a node may take to start a streamed response, and for each part of it. A frozen machine
// keeps its connections open, so only a timeout detects it. The timeout is long because the node's store may be slow.
const stallTimeout = time.Minute

// timedBody is a response body that fails if no data arrives for a while. Only the time spent in Read counts.
type timedBody struct {
	io.ReadCloser
	timer   *time.Timer
	end     context.CancelFunc
	timeout time.Duration
}

// stream sends a request to one node and returns the response body, with a stall timeout.
func (c *Client) stream(ctx context.Context, node int64, k call) (io.ReadCloser, error) {
	k.content = true
	ctx, cancel := context.WithCancel(ctx)
	t := time.AfterFunc(stallTimeout, cancel)
	resp, _, err := c.try(ctx, c.base(node), k)
	t.Stop()
	if err != nil {
		cancel()
		return nil, &gallery.Error{Kind: gallery.ErrUnavailable, Op: k.method + " " + k.path, Err: err}
	}
	if _, err = checkResponse(k, resp); err != nil {
		cancel()
		return nil, withRetryAfter(resp, err)
	}
	return &timedBody{resp.Body, t, cancel, stallTimeout}, nil // if the timer has just fired, the first Read fails
}

func (m *timedBody) Read(b []byte) (int, error) {
	m.timer.Reset(m.timeout)
	defer m.timer.Stop()
	return m.ReadCloser.Read(b)
}

func (m *timedBody) Close() error {
	defer m.end()
	return m.ReadCloser.Close()
}
