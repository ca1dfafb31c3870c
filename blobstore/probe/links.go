package probe

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"loggia/blobstore"
	"loggia/internal/ranged"
)

// linkLife is the lifetime of the probe's presigned URL. It outlasts the retries, so that no refusal is due to expiry.
const linkLife = 15 * time.Minute

// links tests that a presigned URL grants its signed range and no other. If the service accepts another range,
// presigned URLs are never issued for this store.
func (p *prober) links(ctx context.Context) error {
	l, ok := p.bare.(blobstore.Presigner)
	if !ok {
		return nil
	}
	off, n := int64(100), int64(50)
	made, err := l.Presign(ctx, p.prefix+"object", off, n, linkLife)
	if err != nil {
		return p.unable(ctx, err)
	}
	c, err := ranged.New(ranged.Options{Origin: made.Origin, CA: made.CA, Insecure: true})
	if err != nil {
		return nil
	}
	defer c.Close()
	got, err := p.follow(ctx, c, made, off, n)
	if err != nil || !bytes.Equal(got, p.data()[off:off+n]) {
		return ctx.Err()
	}
	for _, other := range [][2]int64{{off, n + 1}, {0, off + n}, {off + n, n}, {0, 1}} {
		if _, err := p.follow(ctx, c, made, other[0], other[1]); !errors.Is(err, ranged.ErrRefused) {
			return ctx.Err()
		}
	}
	p.found.Links = true
	return nil
}

// follow reads a range with retries. It returns ranged.ErrRefused only if the store has judged the request.
func (p *prober) follow(ctx context.Context, c *ranged.Client, l blobstore.PresignedURL, off, n int64) ([]byte, error) {
	var data []byte
	var refusal error
	err := p.trials.Do(ctx, "get", p.prefix+"object", func() (err error) {
		data, err = readLink(ctx, c, l, off, n)
		status, refused := errors.AsType[ranged.Status](err)
		switch {
		case status == http.StatusTooManyRequests, status == http.StatusServiceUnavailable:
			return fmt.Errorf("%w: %v", blobstore.ErrThrottled, err)
		case status >= http.StatusInternalServerError:
			return fmt.Errorf("%w: %v", blobstore.ErrUnavailable, err)
		case refused, errors.Is(err, ranged.ErrAnswer):
			refusal = err
			return nil
		}
		return err
	})
	return data, errors.Join(err, refusal)
}

func readLink(ctx context.Context, c *ranged.Client, l blobstore.PresignedURL, off, n int64) ([]byte, error) {
	body, err := c.Get(ctx, l.Path, off, n)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(body)
}
