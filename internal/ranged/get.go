package ranged

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"loggia/internal/httpclient"
)

// Get opens n bytes at offset off of the object at path, which includes the query. The reader returns exactly n bytes
// or fails with ErrAnswer. The caller must verify the content and close the reader. Errors: ErrOrigin for an invalid
// path, ErrRefused, ErrAnswer, and network or context errors.
func (c *Client) Get(ctx context.Context, path string, off, n int64) (io.ReadCloser, error) {
	return c.GetWithin(ctx, c.stall, path, off, n)
}

// GetWithin is like Get, but uses the given stall timeout instead of Options.Stall.
func (c *Client) GetWithin(ctx context.Context, stall time.Duration, path string, off, n int64) (io.ReadCloser, error) {
	if off < 0 || n < 1 || off+n < off {
		return nil, fmt.Errorf("%w: %d bytes at %d", ErrAnswer, n, off)
	}
	req, err := c.request(ctx, path, off, n)
	if err != nil {
		return nil, err
	}
	resp, err := httpclient.Stall{Timeout: stall}.Do(c.http, req)
	if err != nil {
		return nil, withoutURL(err)
	}
	b := &body{r: resp.Body, left: n}
	if err := checkResponse(resp, off, n); err != nil {
		return nil, errors.Join(err, b.Close())
	}
	return b, nil
}

// withoutURL removes the presigned URL from an error.
func withoutURL(err error) error {
	var u *url.Error
	if errors.As(err, &u) {
		return fmt.Errorf("fetch presigned URL: %w", httpclient.ExplainIssuer(u.Err))
	}
	return err
}

// Status is the HTTP status that an ErrRefused wraps.
type Status int

func (s Status) Error() string { return "status " + strconv.Itoa(int(s)) }

// Overloaded reports whether an error of Get is a 429, a 503 or a timeout.
func Overloaded(err error) bool {
	status, _ := errors.AsType[Status](err)
	return status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable || errors.Is(err, httpclient.ErrStalled)
}

// checkResponse checks that a response has the requested range.
func checkResponse(resp *http.Response, off, n int64) error {
	if resp.StatusCode != http.StatusPartialContent {
		return fmt.Errorf("%w: %w", ErrRefused, Status(resp.StatusCode))
	}
	want := fmt.Sprintf("bytes %d-%d/", off, off+n-1)
	total, ok := strings.CutPrefix(resp.Header.Get("Content-Range"), want)
	if size, err := strconv.ParseInt(total, 10, 64); !ok || total != "*" && (err != nil || size < off+n) {
		return fmt.Errorf("%w: content range is not %q", ErrAnswer, want)
	}
	if resp.ContentLength != n {
		return fmt.Errorf("%w: %d bytes, want %d", ErrAnswer, resp.ContentLength, n)
	}
	return nil
}

// body enforces the expected length. It is not safe for concurrent use.
type body struct {
	r    io.ReadCloser
	left int64
}

// Read implements io.Reader. The time that the caller spends between two calls does not count toward the stall timeout.
func (b *body) Read(p []byte) (int, error) {
	if b.left == 0 {
		return 0, io.EOF
	}
	n, err := b.r.Read(p[:min(int64(len(p)), b.left)])
	b.left -= int64(n)
	switch {
	case b.left == 0:
		return n, nil
	case err == io.EOF || errors.Is(err, io.ErrUnexpectedEOF):
		return n, fmt.Errorf("%w: %d bytes too few", ErrAnswer, b.left)
	}
	return n, err
}

// Close closes the body. If it was read completely, the connection can be reused.
func (b *body) Close() error {
	if b.left == 0 {
		_, _ = b.r.Read(make([]byte, 1)) // read the EOF, so that the connection can be reused
	}
	return b.r.Close()
}
