package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/url"
	"strconv"

	"loggia/api/sample"
	"loggia/api/storedsize"
	"loggia/api/v1"
	"loggia/internal/inflight"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
	"loggia/transfer/wire"
)

// OpenUpload creates an upload of one disk on the current node, or returns the existing one with that id.
func (c *Client) OpenUpload(ctx context.Context, r v1.UploadRequest) (v1.Upload, error) {
	var out v1.Upload
	return out, c.do(ctx, call{method: post, path: "/v1/uploads", header: sampleHeader(r.Sample), in: r, out: &out, slow: slowCall})
}

func sampleHeader(value string) map[string]string {
	if value == "" {
		return nil
	}
	return map[string]string{sample.Header: value}
}

// Upload returns the state of an upload.
func (c *Client) Upload(ctx context.Context, id string) (v1.Upload, error) {
	return fetch[v1.Upload](ctx, c, escape("v1", "uploads", id), nil)
}

// ResumeUpload moves an upload to the current node.
func (c *Client) ResumeUpload(ctx context.Context, r v1.UploadRequest) (v1.Upload, error) {
	var out v1.Upload
	path := escape("v1", "uploads", r.ID, "open")
	header := map[string]string{}
	maps.Copy(header, sampleHeader(r.Sample))
	if r.StoredSize > 0 {
		header[storedsize.Header] = strconv.FormatInt(r.StoredSize, 10)
	}
	return out, c.do(ctx, call{method: post, path: path, header: header, in: r, out: &out, pin: true, slow: slowCall})
}

// CommitUpload completes an upload, and the response names its disk. It is idempotent.
func (c *Client) CommitUpload(ctx context.Context, id string, u v1.UploadCommit) (v1.Upload, error) {
	var out v1.Upload
	return out, c.do(ctx, call{method: post, path: escape("v1", "uploads", id, "commit"), in: u, out: &out, pin: true, slow: slowCall})
}

// AbandonUpload cancels an upload.
func (c *Client) AbandonUpload(ctx context.Context, id string) error {
	return c.do(ctx, call{method: remove, path: escape("v1", "uploads", id)})
}

// Remote is an open upload on the current node. It implements publish.Remote.
type Remote struct {
	c  *Client
	id string
}

// Remote returns a handle for the upload with the given id. Its calls use only the current node and do not fail over.
func (c *Client) Remote(id string) *Remote { return &Remote{c, id} }

// Known calls fn for every chunk that need not be sent.
func (r *Remote) Known(ctx context.Context, fn func(chunk.ID) error) error {
	return r.records(ctx, "known", func(rec wire.Record) error {
		for _, id := range rec.IDs {
			if err := fn(id); err != nil {
				return err
			}
		}
		return nil
	})
}

// Spans calls fn for every span that is finished.
func (r *Remote) Spans(ctx context.Context, fn func(manifest.SpanRef) error) error {
	return r.records(ctx, "spans", func(rec wire.Record) error {
		for _, s := range rec.Spans {
			if err := fn(s); err != nil {
				return err
			}
		}
		return nil
	})
}

// Send sends one batch of frames and manifest leaves.
func (r *Remote) Send(ctx context.Context, worker int, batch []byte) error {
	q := url.Values{"worker": {strconv.Itoa(worker)}}
	path := escape("v1", "uploads", r.id, "batches")
	k := call{method: post, path: path, query: q, body: batch, pin: true, slow: slowCall}
	if inflight.SlotOf(ctx).Extra {
		k.header = map[string]string{v1.ExtraHeader: "1"}
	}
	return r.c.do(ctx, k)
}

func (r *Remote) records(ctx context.Context, what string, fn func(wire.Record) error) error {
	k := call{method: get, path: escape("v1", "uploads", r.id, what), stream: wire.ContentType, pin: true, slow: slowCall}
	resp, err := r.c.open(ctx, k)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	in := wire.NewReader(resp.Body, nil)
	for {
		rec, err := in.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if errors.As(err, new(net.Error)) {
			return brokenResponse(k, err)
		}
		if err == nil {
			err = fn(rec)
		}
		if err != nil {
			return fmt.Errorf("%s of upload: %w", what, err)
		}
	}
}
