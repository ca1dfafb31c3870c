package client

import (
	"context"
	"io"
	"time"

	"loggia/gallery"
)

// still is how long a node may take to begin a long answer, and for each part of it: one whose machine stands still says nothing, and the kernel keeps its
// connections. Behind it may lie a store that is slow.
const still = time.Minute

// moving is an answer that ends when nothing of it comes for a while. Only the time inside of Read counts.
type moving struct {
	io.ReadCloser
	timer   *time.Timer
	end     context.CancelFunc
	timeout time.Duration
}

// stream opens an answer of one node, which must move.
func (c *Client) stream(ctx context.Context, node int64, k call) (io.ReadCloser, error) {
	k.content = true
	ctx, cancel := context.WithCancel(ctx)
	t := time.AfterFunc(still, cancel)
	resp, _, err := c.try(ctx, c.base(node), k)
	t.Stop()
	if err != nil {
		cancel()
		return nil, &gallery.Error{Kind: gallery.ErrUnavailable, Op: k.method + " " + k.path, Err: err}
	}
	if _, err = answer(k, resp); err != nil {
		cancel()
		return nil, withRetryAfter(resp, err)
	}
	return &moving{resp.Body, t, cancel, still}, nil // where the time was over just now, the first Read says so
}

// Read implements io.Reader.
func (m *moving) Read(b []byte) (int, error) {
	m.timer.Reset(m.timeout)
	defer m.timer.Stop()
	return m.ReadCloser.Read(b)
}

// Close implements io.Closer.
func (m *moving) Close() error {
	defer m.end()
	return m.ReadCloser.Close()
}
