package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"loggia/api/azure/fault"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/httpclient"
	"loggia/transfer/wire"
)

// maxAnswer limits a JSON response, in bytes.
const maxAnswer = 64 << 20

// call describes a request and how to read its response.
type call struct {
	method, path string // path is percent-encoded
	query        url.Values
	in           any               // JSON body, or nil
	body         []byte            // raw body, if in is nil
	header       map[string]string // further headers
	out          any               // receives the JSON response; may be nil
	pin          bool              // use only the current node, without failover
	content      bool              // reads a disk's manifest or frames
	arm          *ARMResponse      // set for an ARM call, and filled from its response
	history      *history          // nil if the call is not repeated
	stream       string            // the media type of a response that is read in parts; empty for JSON
	held         time.Duration     // how long a node may hold back its response on purpose, as in a long poll
	slow         int               // set if a node may work for long without sending; see slowCall
}

// do sends a call to the current node, and fails over to the others if that is unreachable or unavailable.
func (c *Client) do(ctx context.Context, k call) error {
	if run := dryRunOf(ctx, k); run != nil {
		return run.send(ctx, c, k)
	}
	if k.method != get && k.header == nil {
		k.header = map[string]string{}
	}
	if k.method != get {
		k.header[v1.RequestIDHeader] = uuid.NewString()
	}
	if k.pin {
		return c.once(ctx, k)
	}
	return c.retrier.run(ctx, k.method+" "+k.path, func(h *history) error {
		k.history = h
		err := c.once(ctx, k)
		// An earlier attempt of this DELETE may have succeeded, so "not found" counts as success. Nodes normally recognize a
		// repeat by its idempotency key, but the ARM API first looks up the resource group, which may be what was deleted.
		if h.lost && k.method == remove && k.arm != nil && errors.Is(err, gallery.ErrNotFound) && !errors.Is(err, ErrOldNode) {
			*k.arm = ARMResponse{Status: http.StatusNoContent}
			return nil
		}
		h.lost = h.lost || k.method != get && errors.Is(err, gallery.ErrUnknownOutcome)
		return err
	})
}

func (c *Client) once(ctx context.Context, k call) error {
	resp, err := c.open(ctx, k)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if k.arm != nil {
		*k.arm = armResponse(resp)
	}
	body := resp.Body.(bufferedBody).data
	if k.out == nil || len(body) == 0 {
		return nil
	}
	if err := json.NewDecoder(bytes.NewReader(body)).Decode(k.out); err != nil {
		return fmt.Errorf("%s %s: read response: %w", k.method, k.path, err)
	}
	return nil
}

// brokenResponse is the error for a connection that failed in the middle of a response.
func brokenResponse(k call, err error) error {
	kind := gallery.ErrUnavailable
	if k.header[v1.RequestIDHeader] != "" {
		kind = gallery.ErrUnknownOutcome
	}
	return &gallery.Error{Kind: kind, Op: k.method + " " + k.path, Message: "the response broke off", Err: err}
}

// open returns a node's 2xx response. The caller closes its body.
func (c *Client) open(ctx context.Context, k call) (*http.Response, error) {
	if err := k.checkNames(); err != nil {
		return nil, err
	}
	if k.in != nil {
		b, err := json.Marshal(k.in)
		if err != nil {
			return nil, err
		}
		k.body = b
	}

	tries := int64(c.Nodes())
	if k.pin {
		tries = 1
	}
	var failed failures
	h := cmp.Or(k.history, &history{})
	isWrite := k.header[v1.RequestIDHeader] != ""
	start := c.current.Load()
	for i := range tries {
		if c.isRemote(start+i) && !c.isRemote(start) && c.onlyBusy(errors.Join(failed.network...)) {
			// The home region is only busy. Failing over would move the downloads to the other region as well.
			continue
		}

		base := c.base(start + i)
		if err := h.paused(base.Host); worthAnotherAddress(err) {
			failed.responses = append(failed.responses, err)
			continue
		} else if err != nil {
			return nil, err
		}

		resp, sent, err := c.try(ctx, base, k)
		if err != nil {
			h.note(base.Host, err)
			failed.network = append(failed.network, err)
			failed.maybe = failed.maybe || sent && isWrite
			h.lost = h.lost || failed.maybe
			if ctx.Err() != nil || !unreachable(err) {
				break
			}
			continue
		}

		err = c.checkResponse(ctx, base, k, resp)
		h.note(base.Host, err)
		h.lost = h.lost || isWrite && errors.Is(err, gallery.ErrUnknownOutcome)
		if !worthAnotherAddress(err) {
			c.deferredSince.Store(nil)
			c.prefer(start, start+i)
			if err != nil {
				return nil, err
			}
			return resp, nil
		}
		failed.responses = append(failed.responses, err)
	}
	return nil, failed.err(k)
}

// onlyBusy reports whether err means that a node has deferred the TLS handshake because it is busy. Once that has
// lasted for retryTimeout, it counts as an outage instead, since a broken server may send the same TLS alert.
func (c *Client) onlyBusy(err error) bool {
	if !errors.Is(err, httpclient.ErrDeferred) {
		return false
	}
	c.deferredSince.CompareAndSwap(nil, new(time.Now()))
	since := c.deferredSince.Load()
	return since == nil || time.Since(*since) < retryTimeout
}

// unreachable reports whether err is a transport error, after which the call may be retried on another node. Either the
// call had no effect, or repeating it is harmless because every write has an idempotency key.
func unreachable(err error) bool {
	var u *url.Error
	return errors.As(err, &u)
}

// try sends a call to one node. If there is no response, sent reports whether the node may have received it.
func (c *Client) try(ctx context.Context, base *url.URL, k call) (resp *http.Response, sent bool, err error) {
	if dryRunOf(ctx, k) != nil { // a call that bypasses do
		return nil, false, fmt.Errorf("%s %s has no dry run; nothing was changed", k.method, k.path)
	}
	var wrote atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{WroteHeaders: func() { wrote.Store(true) }})
	req, err := c.request(ctx, base, k.method, k.path, k.query)
	if err != nil {
		return nil, false, err
	}

	if k.body != nil {
		req.Body = io.NopCloser(bytes.NewReader(k.body))
		req.ContentLength = int64(len(k.body))
		req.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(k.body)), nil }
		if k.in != nil {
			req.Header.Set("Content-Type", "application/json")
		} else {
			req.Header.Set("Content-Type", "application/octet-stream")
		}
	}

	for h, v := range k.header {
		req.Header.Set(h, v)
	}
	if httpclient.IsDeferrable(ctx) {
		req.Header.Set(httpclient.DeferrableHeader, "1")
	}

	required := c.seen.required(k)
	req.Header.Set(v1.MinPositionHeader, required.String())
	if resp, err = c.send(req, k); err == nil {
		c.seen.note(k, required, resp)
	}
	return resp, wrote.Load(), err
}

// checkResponse returns nil for a 2xx response that comes from a node, and converts any other response to an error. If
// it returns an error, it has closed the body.
func (c *Client) checkResponse(ctx context.Context, base *url.URL, k call, resp *http.Response) error {
	if resp.StatusCode/100 == 2 {
		return c.checkSuccess(ctx, base, k, resp)
	}
	defer resp.Body.Close()

	var e v1.ErrorBody
	b, err := io.ReadAll(io.LimitReader(resp.Body, 64<<10))
	isJSON := strings.HasPrefix(resp.Header.Get("Content-Type"), "application/json")
	if isJSON && err != nil {
		return brokenResponse(k, err)
	}
	if !isJSON || json.Unmarshal(b, &e) != nil {
		e = v1.ErrorBody{}
	}

	lacking := unsupported(resp, e.Error)
	old := lacking != ""
	var arm struct{ Error fault.Fault }
	switch {
	case e.Error.Code == "" && old:
		err = rejection{message: k.method + " " + k.path + ": method not allowed", status: resp.StatusCode}
	case e.Error.Code == "":
		err = proxyError(k, resp.StatusCode)
	case k.arm != nil && json.Unmarshal(b, &arm) == nil:
		err = armError{&arm.Error, resp.StatusCode}
	default:
		err = v1.ToGallery(e.Error)
	}

	if old {
		return oldNodeError{err, lacking}
	}
	return withRetryAfter(resp, err)
}

const (
	get    = http.MethodGet
	put    = http.MethodPut
	post   = http.MethodPost
	patch  = http.MethodPatch
	remove = http.MethodDelete
)

// stream sends a request for a disk's records to one node, and returns the response body.
func (c *Client) stream(ctx context.Context, node int64, k call) (io.ReadCloser, error) {
	if err := k.checkNames(); err != nil {
		return nil, err
	}
	k.content = true
	k.stream = wire.ContentType
	resp, _, err := c.try(ctx, c.base(node), k)
	if err != nil {
		return nil, &gallery.Error{Kind: gallery.ErrUnavailable, Op: k.method + " " + k.path, Err: err}
	}
	if err = c.checkResponse(ctx, c.base(node), k, resp); err != nil {
		return nil, err
	}
	return resp.Body, nil
}
