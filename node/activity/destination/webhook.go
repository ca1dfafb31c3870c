package destination

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"loggia/gallery"
	"loggia/internal/httpclient"
	"loggia/internal/outgoing"
	"loggia/internal/textinput"
	"loggia/node/config"
)

// cloudEvent is the JSON format of CloudEvents 1.0.
type cloudEvent struct {
	SpecVersion string        `json:"specversion"`
	ID          string        `json:"id"`
	Source      string        `json:"source"`
	Type        string        `json:"type"`
	Subject     string        `json:"subject,omitempty"`
	Time        time.Time     `json:"time"`
	ContentType string        `json:"datacontenttype"`
	Data        gallery.Event `json:"data"`
}

// maxRetryAfter bounds the pause that a receiver can request.
const maxRetryAfter = time.Hour

var errTooLarge = errors.New("the webhook responded with status 413")

// Interrupted is the error of a webhook delivery. It says how to continue.
type Interrupted struct {
	Delivered  int           // events that the receiver acknowledged, from the first on
	RetryAfter time.Duration // pause that the receiver requested, or 0
	Err        error         // omits the URL, which can hold a secret
}

func (e *Interrupted) Error() string { return e.Err.Error() }
func (e *Interrupted) Unwrap() error { return e.Err }

// post sends the events in order, in the batched or the structured content mode. It halves a batch that is too large.
func post(ctx context.Context, hook *config.Webhook, cluster gallery.ClusterID, events []gallery.Event) error {
	r, err := newReceiver(hook)
	if err != nil {
		return err
	}
	defer r.transport.CloseIdleConnections()

	var all []cloudEvent
	for _, e := range events {
		all = append(all, cloudEvent{
			SpecVersion: "1.0",
			ID:          e.Hash.String(),
			Source:      "urn:uuid:" + string(cluster),
			Type:        "loggia.activity." + e.Category,
			Subject:     e.Resource,
			Time:        e.Time,
			ContentType: "application/json",
			Data:        e,
		})
	}

	size := len(all)
	if r.structured {
		size = 1
	}
	for delivered := 0; delivered < len(all); {
		batch := all[delivered:min(delivered+size, len(all))]
		switch retryAfter, err := r.send(ctx, batch); {
		case err == nil:
			delivered += len(batch)
		case errors.Is(err, errTooLarge) && len(batch) > 1:
			size = len(batch) / 2
		default:
			return &Interrupted{Delivered: delivered, RetryAfter: retryAfter, Err: err}
		}
	}
	return nil
}

// receiver is a webhook with its token and CA files loaded.
type receiver struct {
	url, token string
	structured bool
	transport  *http.Transport
}

func newReceiver(hook *config.Webhook) (*receiver, error) {
	proxy, err := outgoing.ParseProxy(hook.Proxy, nil)
	if err != nil {
		return nil, fmt.Errorf("webhook.%w", err)
	}
	r := &receiver{
		url:        hook.URL,
		structured: hook.Mode == "structured",
		transport:  httpclient.Pooled(httpclient.Options{Proxy: proxy, TLS: &tls.Config{MinVersion: tls.VersionTLS12}}),
	}
	if hook.TokenFile != "" {
		token, err := textinput.ReadFile(hook.TokenFile)
		if err != nil {
			return nil, fmt.Errorf("webhook.token_file: %w", err)
		}
		r.token = strings.TrimSpace(string(token))
	}
	if hook.CAFile != "" {
		pem, err := textinput.ReadFile(hook.CAFile)
		if err != nil {
			return nil, fmt.Errorf("webhook.ca_file: %w", err)
		}
		r.transport.TLSClientConfig.RootCAs = x509.NewCertPool()
		if !r.transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("webhook.ca_file: %s contains no PEM certificate", hook.CAFile)
		}
	}
	return r, nil
}

// send makes one request. In the structured mode, batch has one event.
func (r *receiver) send(ctx context.Context, batch []cloudEvent) (retryAfter time.Duration, err error) {
	content := any(batch)
	mediaType := "application/cloudevents-batch+json"
	if r.structured {
		content = batch[0]
		mediaType = "application/cloudevents+json"
	}
	body, err := json.Marshal(content)
	if err != nil {
		return 0, err
	}

	request, err := http.NewRequestWithContext(ctx, http.MethodPost, r.url, bytes.NewReader(body))
	if err != nil {
		return 0, errors.New("webhook.url is invalid")
	}
	request.Header.Set("Content-Type", mediaType+"; charset=utf-8")
	if r.token != "" {
		request.Header.Set("Authorization", "Bearer "+r.token)
	}

	response, err := r.transport.RoundTrip(request) // follows no redirects
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()

	switch status := response.StatusCode; {
	case status/100 == 2:
		return 0, nil
	case status == http.StatusRequestEntityTooLarge:
		err = errTooLarge
	case !r.structured && (status == http.StatusBadRequest || status == http.StatusUnsupportedMediaType):
		err = fmt.Errorf("the webhook responded with status %d; if it does not accept batches, set webhook.mode to structured", status)
	default:
		err = fmt.Errorf("the webhook responded with status %d", status)
	}
	retryAfter, _ = httpclient.RetryAfter(response.Header.Get("Retry-After"), maxRetryAfter)
	return retryAfter, err
}
