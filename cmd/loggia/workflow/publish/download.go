package publish

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"loggia/internal/httpclient"
	"loggia/internal/outgoing"
)

// downloadIdleTimeout ends a download whose server has sent nothing for this long.
const downloadIdleTimeout = time.Minute

var errDownloadStalled = fmt.Errorf("the server has sent nothing for %v", downloadIdleTimeout)

// download opens the URL of an import from this machine, and decodes it as a node does. Errors omit the URL, which may
// be secret.
func download(ctx context.Context, url string) (io.ReadCloser, error) {
	req, err := http.NewRequest(http.MethodGet, url, nil)
	if err != nil {
		return nil, errors.Unwrap(err)
	}
	req.Header.Set("Accept-Encoding", "identity")

	ctx, cancel := context.WithCancelCause(ctx)
	body := &downloadBody{cancel: cancel, idle: time.AfterFunc(downloadIdleTimeout, func() { cancel(errDownloadStalled) })}
	resp, err := webClient().Do(req.WithContext(ctx))
	body.idle.Stop()
	if err != nil {
		cancel(nil)
		return nil, errors.Unwrap(err)
	}
	body.source = resp.Body
	if resp.StatusCode != http.StatusOK {
		body.Close()
		return nil, fmt.Errorf("the server responds with status %d", resp.StatusCode)
	}
	resp.Body = body
	file, err := outgoing.Decode(resp, url)
	if err != nil {
		body.Close()
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{file, body}, nil
}

func webClient() *http.Client {
	return &http.Client{
		Transport: httpclient.Unpooled(httpclient.Options{Proxy: httpclient.EnvironmentProxy}),
		CheckRedirect: func(next *http.Request, via []*http.Request) error {
			next.Header.Del("Referer")
			if len(via) > 10 || via[0].URL.Scheme == "https" && next.URL.Scheme != "https" {
				return http.ErrUseLastResponse
			}
			return nil
		},
	}
}

// statTimeout limits statURL, which only saves a download.
const statTimeout = 10 * time.Second

// statURL returns what the server says about a file. The result is empty if it does not say.
func statURL(ctx context.Context, url string) outgoing.Info {
	ctx, cancel := context.WithTimeout(ctx, statTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodHead, url, nil)
	if err != nil {
		return outgoing.Info{}
	}
	resp, err := webClient().Do(req)
	if err != nil {
		return outgoing.Info{}
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return outgoing.Info{}
	}
	return outgoing.InfoOf(resp)
}

type downloadBody struct {
	source io.ReadCloser
	idle   *time.Timer // runs during a read
	cancel context.CancelCauseFunc
}

func (b *downloadBody) Read(p []byte) (int, error) {
	b.idle.Reset(downloadIdleTimeout)
	defer b.idle.Stop()
	return b.source.Read(p)
}

func (b *downloadBody) Close() error {
	defer b.cancel(nil)
	return b.source.Close()
}
