package outgoing

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"
)

// Info is what a server says about a file.
type Info struct {
	Size int64 // -1 if unknown
	// Validator is an opaque value that changes when the file does. It is empty if the server offers none.
	Validator string
	Modified  time.Time // in UTC; zero if it is unknown, in the future or a placeholder such as 1970
}

// Stat describes a file without downloading it.
func (c *Client) Stat(ctx context.Context, url string) (Info, error) {
	if err := c.Check(url); err != nil {
		return Info{}, err
	}
	resp, err := c.request(ctx, http.MethodHead, url, -1, -1, nil)
	if errors.Is(err, ErrRefused) || errors.Is(err, ErrMissing) || errors.Is(err, errStatus) {
		resp, err = c.get(ctx, url, 0, 0, nil) // presigned URLs and some servers allow only GET
	}
	if err != nil {
		return Info{}, err
	}
	defer resp.Body.Close()
	return InfoOf(resp), nil
}

// InfoOf describes the file of a successful response.
func InfoOf(resp *http.Response) Info {
	out := Info{Size: resp.ContentLength, Modified: modified(resp)}
	if size, ok := total(resp); ok {
		out.Size = size
	}
	if all := validators(resp); len(all) > 0 {
		out.Validator = all[0]
		if redirected := resp.Request.Response != nil; !redirected {
			out.Validator = all[len(all)-1]
		}
	}
	return out
}

// Matches reports whether the file is the one for which Stat returned a validator.
func (f *File) Matches(validator string) bool { return slices.Contains(f.validators, validator) }

// ReadAll downloads a file of at most limit bytes into memory.
func (c *Client) ReadAll(ctx context.Context, url string, limit int64) ([]byte, error) {
	if err := c.Check(url); err != nil {
		return nil, err
	}
	resp, err := c.get(ctx, url, -1, -1, nil)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	var out bytes.Buffer
	n, err := copyDecoded(&out, &watchedBody{r: resp.Body}, contentCoding(resp), limit+1)
	if err != nil {
		return nil, fmt.Errorf("read from %s: %w", resp.Request.URL.Host, refusal(err))
	}
	if n > limit {
		return nil, fmt.Errorf("%w: more than %d bytes", ErrTooLarge, limit)
	}
	return out.Bytes(), nil
}
