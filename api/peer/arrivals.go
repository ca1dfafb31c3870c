package peer

import (
	"context"
	"io"
)

type arrivalsKey struct{}

// WithArrivals reports the bytes of the context's frame requests as they arrive. On a slow link, a whole frame can take
// a minute. count must be safe for concurrent use.
func WithArrivals(ctx context.Context, count func(bytes int)) context.Context {
	return context.WithValue(ctx, arrivalsKey{}, count)
}

func countArrivals(ctx context.Context, body io.Reader) io.Reader {
	if count, ok := ctx.Value(arrivalsKey{}).(func(int)); ok {
		return countingReader{body, count}
	}
	return body
}

type countingReader struct {
	io.Reader
	count func(int)
}

func (r countingReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if n > 0 {
		r.count(n)
	}
	return n, err
}
