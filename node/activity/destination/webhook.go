package destination

import (
	"bytes"
	"cmp"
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

func cloudEvents(cluster gallery.ClusterID, events []gallery.Event) (all []cloudEvent) {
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
	return all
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

// post sends the events in order, in the webhook's mode. It halves a batch that is too large.
func post(ctx context.Context, hook *config.Webhook, cluster gallery.ClusterID, events []gallery.Event) error {
	r, err := newReceiver(hook, cluster)
	if err != nil {
		return err
	}
	defer r.transport.CloseIdleConnections()

	size := len(events)
	if r.mode == config.WebhookStructured {
		size = 1
	}
	for delivered := 0; delivered < len(events); {
		batch := events[delivered:min(delivered+size, len(events))]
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

// receiver is a webhook with its URL, token and CA files loaded.
type receiver struct {
	url, token string
	mode       string
	cluster    gallery.ClusterID
	transport  *http.Transport
}

func newReceiver(hook *config.Webhook, cluster gallery.ClusterID) (*receiver, error) {
	url, err := hook.ReadURL()
	if err != nil {
		return nil, fmt.Errorf("webhook.%w", err)
	}
	proxy, err := outgoing.ParseProxy(hook.Proxy, nil)
	if err != nil {
		return nil, fmt.Errorf("webhook.%w", err)
	}
	r := &receiver{
		url:       url,
		mode:      cmp.Or(hook.Mode, config.WebhookBatched),
		cluster:   cluster,
		transport: httpclient.Pooled(httpclient.Options{Proxy: proxy, TLS: &tls.Config{MinVersion: tls.VersionTLS12}}),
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

// encode returns the body of one request. In the structured mode, batch has one event.
func (r *receiver) encode(batch []gallery.Event) (body []byte, mediaType string, err error) {
	mediaType = "application/json"
	switch r.mode {
	case config.WebhookText:
		body, err = json.Marshal(newTextMessage(batch))
	case config.WebhookTeams:
		body, err = json.Marshal(newTeamsMessage(batch))
	case config.WebhookStructured:
		mediaType = "application/cloudevents+json"
		body, err = json.Marshal(cloudEvents(r.cluster, batch)[0])
	default:
		mediaType = "application/cloudevents-batch+json"
		body, err = json.Marshal(cloudEvents(r.cluster, batch))
	}
	return body, mediaType, err
}

// send makes one request.
func (r *receiver) send(ctx context.Context, batch []gallery.Event) (retryAfter time.Duration, err error) {
	body, mediaType, err := r.encode(batch)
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
	case r.mode == config.WebhookBatched && (status == http.StatusBadRequest || status == http.StatusUnsupportedMediaType):
		err = fmt.Errorf("the webhook responded with status %d; if it does not accept batches, set webhook.mode to structured, "+
			"or for a chat to text or teams", status)
	default:
		err = fmt.Errorf("the webhook responded with status %d", status)
	}
	retryAfter, _ = httpclient.RetryAfter(response.Header.Get("Retry-After"), maxRetryAfter)
	return retryAfter, err
}
