package outgoing

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

// minModifiedAge is how old a Last-Modified must be to identify a file, which can change twice within one second.
const minModifiedAge = 2 * time.Second

// Info is what a server says about a file.
type Info struct {
	Size int64 // -1 if unknown
	// Validator is an opaque value that changes when the file does. It is empty if the server offers none.
	Validator string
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
	out := Info{Size: resp.ContentLength}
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

// validators lists the usable validators of a response: Last-Modified, the ETag, and both combined. After a redirect
// only the first is reliable, because the servers of a mirror network agree on Last-Modified and not on the ETag.
func validators(resp *http.Response) (out []string) {
	add := func(value string) {
		sum := sha256.Sum256([]byte(value))
		out = append(out, hex.EncodeToString(sum[:16]))
	}
	now, err := http.ParseTime(resp.Header.Get("Date"))
	if err != nil {
		now = time.Now()
	}
	if t, err := http.ParseTime(resp.Header.Get("Last-Modified")); err == nil && t.Unix() > 0 && now.Sub(t) >= minModifiedAge {
		add(t.UTC().Format(time.RFC3339))
	}
	if etag := resp.Header.Get("ETag"); strings.HasPrefix(etag, `"`) {
		add(etag)
	}
	if len(out) == 2 {
		add(out[0] + out[1])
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
