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

// post sends the events in the batched content mode. Its errors omit the URL, which can hold a secret.
func post(ctx context.Context, hook *config.Webhook, cluster gallery.ClusterID, events []gallery.Event) error {
	var batch []cloudEvent
	for _, e := range events {
		batch = append(batch, cloudEvent{SpecVersion: "1.0", ID: e.Hash.String(), Source: "urn:uuid:" + string(cluster),
			Type: "loggia.activity." + e.Category, Subject: e.Resource, Time: e.Time, ContentType: "application/json", Data: e})
	}
	body, err := json.Marshal(batch)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, hook.URL, bytes.NewReader(body))
	if err != nil {
		return errors.New("webhook.url is invalid")
	}
	request.Header.Set("Content-Type", "application/cloudevents-batch+json; charset=utf-8")
	if hook.TokenFile != "" {
		token, err := textinput.ReadFile(hook.TokenFile)
		if err != nil {
			return fmt.Errorf("webhook.token_file: %w", err)
		}
		request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	}
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12}}
	if hook.CAFile != "" {
		pem, err := textinput.ReadFile(hook.CAFile)
		if err != nil {
			return fmt.Errorf("webhook.ca_file: %w", err)
		}
		transport.TLSClientConfig.RootCAs = x509.NewCertPool()
		if !transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(pem) {
			return fmt.Errorf("webhook.ca_file: %s contains no PEM certificate", hook.CAFile)
		}
	}
	response, err := transport.RoundTrip(request) // follows no redirects
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode/100 != 2 {
		return fmt.Errorf("the webhook responded with status %d", response.StatusCode)
	}
	return nil
}
