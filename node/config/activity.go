package config

import (
	"fmt"
	"net/url"
	"path/filepath"
	"strings"

	"loggia/gallery"
	"loggia/internal/outgoing"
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
	Webhook       *Webhook `yaml:"webhook"` // receiver of CloudEvents
}

// Webhook is an HTTP endpoint that accepts CloudEvents.
type Webhook struct {
	URL       string `yaml:"url"`        // http:// or https:// URL
	TokenFile string `yaml:"token_file"` // file with a bearer token
	CAFile    string `yaml:"ca_file"`    // PEM certificates to trust instead of the system's
	Mode      string `yaml:"mode"`       // batched (default), or structured for one event in each request
	Proxy     string `yaml:"proxy"`      // proxy for the webhook: http://[user:password@]host:port; default none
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
			u, err := url.Parse(d.Webhook.URL)
			if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" || u.User != nil {
				bad(field+".webhook.url", "must be an http:// or https:// URL without user and password")
			}
			if mode := d.Webhook.Mode; mode != "" && mode != "batched" && mode != "structured" {
				bad(field+".webhook.mode", "%.64q: must be batched or structured", mode)
			}
			if _, err := outgoing.ParseProxy(d.Webhook.Proxy, nil); err != nil {
				bad(field+".webhook", "%v", err)
			}
		default:
			bad(field, "must have exactly one of file, s3 and webhook")
		}
	}
}
