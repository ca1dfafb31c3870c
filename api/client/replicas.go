package client

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"time"

	"loggia/api/v1"
	"loggia/internal/httpclient"
	"loggia/internal/ranged"
)

const (
	// failoverTimeout is how long a store may be silent when another one holds a replica.
	failoverTimeout = time.Second
	maxRetryAfter   = time.Minute
)

var errStoreStalled = errors.New("the store stopped responding")

// VersionReads is VersionStatus with the reads of each replica and the number of zones in each region.
func (c *Client) VersionReads(ctx context.Context, g, i, v string) (v1.VersionStatus, error) {
	return fetch[v1.VersionStatus](ctx, c, versionPath(g, i, v, "status"), url.Values{"reads": {"true"}})
}

// hints returns the headers that help the node choose a replica.
func (d *Disk) hints() map[string]string {
	header := map[string]string{}
	if d.c.zone != "" {
		header[v1.ZoneHeader] = d.c.zone
	}
	var avoid []string
	for store, failed := range d.failedStores.Range {
		if time.Since(failed.(time.Time)) < directCooldown {
			avoid = append(avoid, url.QueryEscape(store.(string)))
		}
	}
	if len(avoid) > 0 {
		header[v1.AvoidStoresHeader] = strings.Join(avoid, ",")
	}
	return header
}

// openRange opens a presigned URL. With failover, the request and each Read time out after failoverTimeout.
func openRange(ctx context.Context, store *ranged.Client, r v1.LinkRange, failover bool) (io.ReadCloser, error) {
	if !failover {
		return store.Get(ctx, r.Path, r.Offset, r.Length)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(failoverTimeout, func() { cancel(errStoreStalled) })
	defer timer.Stop()
	body, err := store.Get(ctx, r.Path, r.Offset, r.Length)
	if err != nil {
		cancel(nil)
		return nil, err
	}
	return &timedBody{body, timer, func() { cancel(nil) }, failoverTimeout}, nil
}

// overloadError is a 429 response with Retry-After.
type overloadError struct {
	error
	wait time.Duration
}

func (e overloadError) Unwrap() error { return e.error }

// withRetryAfter marks the error of an overloaded node. Jitter keeps rejected clients from returning together.
func withRetryAfter(resp *http.Response, err error) error {
	wait, ok := httpclient.RetryAfter(resp.Header.Get("Retry-After"), maxRetryAfter)
	if resp.StatusCode != http.StatusTooManyRequests || !ok {
		return err
	}
	wait = max(wait, time.Second)
	return overloadError{err, wait + rand.N(wait/2)}
}
