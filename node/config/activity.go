package config

import (
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"loggia/gallery"
	"loggia/internal/outgoing"
	"loggia/internal/textinput"
)

// Activity configures the export of the activity log. Give all voters the same values: the leader uses them.
type Activity struct {
	Destinations []ActivityDestination `yaml:"destinations"` // where diagnostic settings may send events
}

// ActivityDestination is a file, an S3 prefix or a webhook.
type ActivityDestination struct {
	Name string `yaml:"name"` // name that diagnostic settings refer to
	// Ids of the subscriptions that may use the destination, or "*" for all. Default: the default subscription.
	Subscriptions []string `yaml:"subscriptions"`
	File          string   `yaml:"file"`    // absolute path of a JSON Lines file on the leader
	S3            *S3      `yaml:"s3"`      // bucket and prefix for JSON Lines objects
	Webhook       *Webhook `yaml:"webhook"` // receiver of CloudEvents or chat messages
}

// Webhook is an HTTP endpoint that accepts CloudEvents or chat messages.
type Webhook struct {
	URL       string `yaml:"url"`        // http:// or https:// URL
	URLFile   string `yaml:"url_file"`   // file with the URL, instead of url; read for each delivery
	TokenFile string `yaml:"token_file"` // file with a bearer token
	CAFile    string `yaml:"ca_file"`    // PEM certificates to trust instead of the system's
	// CloudEvents: batched (default), or structured for one in each request. Chat messages: text, or teams.
	Mode  string `yaml:"mode"`
	Proxy string `yaml:"proxy"` // proxy for the webhook: http://[user:password@]host:port; default none
}

// The modes of a webhook.
const (
	WebhookBatched    = "batched"
	WebhookStructured = "structured"
	WebhookText       = "text"
	WebhookTeams      = "teams"
)

// ReadURL returns the URL from url or url_file. Its errors start with the key and omit the URL, which can be a secret.
func (w *Webhook) ReadURL() (string, error) {
	text, rule := w.URL, "url: must be"
	if w.URLFile != "" {
		content, err := textinput.ReadFile(w.URLFile)
		if err != nil {
			return "", fmt.Errorf("url_file: %w", err)
		}
		text, rule = strings.TrimSpace(string(content)), "url_file: "+w.URLFile+" must contain only"
	}
	if !isWebhookURL(text) {
		return "", fmt.Errorf("%s %s", rule, webhookURLRule)
	}
	return text, nil
}

const webhookURLRule = "an http:// or https:// URL without user and password"

func isWebhookURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil && (u.Scheme == "https" || u.Scheme == "http") && u.Host != "" && u.User == nil
}

// validate does not read url_file, so that a missing file stops only the export and not the node.
func (w *Webhook) validate(field string, bad func(string, string, ...any)) {
	switch {
	case (w.URL == "") == (w.URLFile == ""):
		bad(field, "must have exactly one of url and url_file")
	case w.URL != "" && !isWebhookURL(w.URL):
		bad(field+".url", "must be "+webhookURLRule)
	case w.URLFile != "" && !filepath.IsAbs(w.URLFile): // not quoted, since it may be the URL itself
		bad(field+".url_file", "must be the absolute path of a file that contains the URL")
	}
	if !slices.Contains([]string{"", WebhookBatched, WebhookStructured, WebhookText, WebhookTeams}, w.Mode) {
		bad(field+".mode", "%.64q: must be batched, structured, text or teams", w.Mode)
	}
	if _, err := outgoing.ParseProxy(w.Proxy, nil); err != nil {
		bad(field, "%v", err)
	}
}

func (a *Activity) validate(bad func(string, string, ...any)) {
	names := map[string]bool{}
	for i, d := range a.Destinations {
		field := fmt.Sprintf("activity.destinations[%d]", i)
		if !regionName().MatchString(d.Name) || names[d.Name] {
			bad(field+".name", "%q: must be unique, and 1 to 40 of a-z, 0-9 and -, starting with a letter", d.Name)
		}
		names[d.Name] = true
		for _, sub := range d.Subscriptions {
			if sub != "*" && !gallery.ValidID(strings.ToLower(sub)) {
				bad(field+".subscriptions", `%q: must be a subscription id or "*"`, sub)
			}
		}

		switch {
		case d.File != "" && d.S3 == nil && d.Webhook == nil:
			if !filepath.IsAbs(d.File) {
				bad(field+".file", "%q: must be an absolute path", d.File)
			}
		case d.File == "" && d.S3 != nil && d.Webhook == nil:
			if d.S3.Endpoint == "" || d.S3.Bucket == "" || d.S3.Quota != 0 {
				bad(field+".s3", "must have an endpoint and a bucket, and no quota")
			}
			d.S3.validateEncryption(field+".s3", bad)
		case d.File == "" && d.S3 == nil && d.Webhook != nil:
			d.Webhook.validate(field+".webhook", bad)
		default:
			bad(field, "must have exactly one of file, s3 and webhook")
		}
	}
}
