package s3

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/minio/minio-go/v7"

	"loggia/blobstore"
)

// Get implements blobstore.Store with one GET. Only ranges that HTTP cannot express need a HEAD.
func (s *Store) Get(ctx context.Context, key string, off, n int64) (io.ReadCloser, error) {
	if err := begin(ctx, "get", key); err != nil {
		return nil, err
	}
	if off < 0 || n > 0 && off+n < off {
		return nil, fmt.Errorf("s3 get %s: %w: %d bytes at %d", key, blobstore.ErrRange, n, off)
	}
	if n == 0 {
		return s.emptyBody(ctx, key, off)
	}
	r, err := s.get(ctx, key, off, n)
	if n < 0 && off > 0 && errors.Is(err, blobstore.ErrRange) {
		return s.emptyBody(ctx, key, off) // an empty range at the end of the object is valid
	}
	return r, err
}

// emptyBody returns an empty body, after checking that off is within the object.
func (s *Store) emptyBody(ctx context.Context, key string, off int64) (io.ReadCloser, error) {
	info, err := s.Stat(ctx, key)
	if err != nil {
		return nil, err
	}
	if off > info.Size {
		return nil, fmt.Errorf("s3 get %s: %w: offset %d of %d", key, blobstore.ErrRange, off, info.Size)
	}
	return io.NopCloser(bytes.NewReader(nil)), nil
}

func (s *Store) get(ctx context.Context, key string, off, n int64) (io.ReadCloser, error) {
	var o minio.GetObjectOptions
	ranged := off > 0 || n > 0
	if ranged {
		last := ""
		if n > 0 {
			last = strconv.FormatInt(off+n-1, 10)
		}
		o.Set("Range", fmt.Sprintf("bytes=%d-%s", off, last))
	}
	wctx, watch := newWatch(ctx, s.o.StallTimeout)
	var body io.ReadCloser
	var header http.Header
	err := s.resolveDenial(ctx, key, func() (err error) {
		body, _, header, err = s.core.GetObject(wctx, s.bucket, s.prefix+key, o)
		return stalled(wctx, err)
	})
	if err != nil {
		watch.end()
		return nil, wrap(ctx, "get", key, err)
	}
	d := &download{parent: ctx, ctx: wctx, watch: watch, key: key, body: body}
	length, err := checkResponseRange(header, ranged, off, n)
	if err != nil {
		_ = d.Close() // the response is rejected anyway
		return nil, wrap(ctx, "get", key, err)
	}
	return blobstore.Exactly(d, length), nil
}

// checkResponseRange checks that a response has the requested range, and returns its length.
func checkResponseRange(h http.Header, ranged bool, off, n int64) (int64, error) {
	length, err := strconv.ParseInt(h.Get("Content-Length"), 10, 64)
	if err != nil || length < 0 {
		return 0, fmt.Errorf("%w: response has no Content-Length", blobstore.ErrDamaged)
	}
	if !ranged {
		return length, nil
	}

	text := h.Get("Content-Range")
	if text == "" { // the whole object, which is only valid if it was requested
		switch {
		case off == 0 && (n < 0 || n == length):
			return length, nil
		case off > length || n > length-off:
			return 0, fmt.Errorf("%w: %d bytes at %d of %d", blobstore.ErrRange, n, off, length)
		}
		return 0, fmt.Errorf("%w: the server ignores Range headers", blobstore.ErrDamaged)
	}

	first, last, total, err := parseContentRange(text)
	if err != nil {
		return 0, err
	}
	if _, err := blobstore.CheckRange(off, n, total); err != nil {
		return 0, err
	}

	want := n
	if n < 0 {
		want = total - off
	}
	if first != off || last-first+1 != want || length != want {
		return 0, fmt.Errorf("%w: requested %d bytes at %d, got range %q with %d", blobstore.ErrDamaged, n, off, text, length)
	}
	return want, nil
}

// parseContentRange reads "bytes first-last/total" (RFC 9110, 14.4).
func parseContentRange(text string) (first, last, total int64, err error) {
	bad := fmt.Errorf("%w: content range %q", blobstore.ErrDamaged, text)
	rest, ok := strings.CutPrefix(text, "bytes ")
	span, size, ok2 := strings.Cut(rest, "/")
	a, b, ok3 := strings.Cut(span, "-")
	if !ok || !ok2 || !ok3 {
		return 0, 0, 0, bad
	}
	for _, part := range []struct {
		text string
		to   *int64
	}{{a, &first}, {b, &last}, {size, &total}} {
		v, err := strconv.ParseUint(part.text, 10, 63)
		if err != nil {
			return 0, 0, 0, bad
		}
		*part.to = int64(v)
	}
	if first > last || last >= total {
		return 0, 0, 0, bad
	}
	return first, last, total, nil
}
