// Package sdk publishes and pulls images from a Go program. Each call has the defaults, checks and resumption of the
// loggia command with the same name. The zero value of each options type works.
//
// A name is GALLERY/IMAGE/VERSION. Each error matches one of this package's kinds with errors.Is, and also its cause,
// such as gallery.ErrLocked. A canceled call returns the context's error; see ErrInterrupted.
//
// The calls of a progress callback do not overlap, and end before the method returns. A slow callback slows the work.
package sdk

import (
	"context"
	"io"
	"slices"
	"strings"

	"loggia/api/client"
	"loggia/cmd/loggia/workflow/connection"
)

// Options select the cluster, as the global flags of the loggia command do. What they leave empty comes from the LOGGIA_
// variables, the current context and the saved login.
type Options struct {
	Context       string   // the name of a saved context
	Addresses     []string // https URLs of nodes
	Token         string
	CACert        string // the path of the cluster's CA certificate
	Subscription  string // name or id
	ResourceGroup string

	// Log receives what the command would print on standard error: warnings, progress and summaries. Nil discards that.
	Log io.Writer

	TokenFile string // the path of a file with the token, which may be replaced while the client is open
}

// Client is safe for concurrent use. Its transfers share the memory budget of the process.
type Client struct {
	api      *client.Client
	settings *connection.Settings
	out      io.Writer // Options.Log
	cancel   context.CancelFunc
}

// Connect finds the cluster and the credentials. It sends a request only if it must log in, and ctx limits only that.
// The client renews its login until it is closed.
func Connect(ctx context.Context, o Options) (*Client, error) {
	life, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer context.AfterFunc(ctx, cancel)()
	c := &Client{out: serialized(o.Log), cancel: cancel}
	c.settings = connection.New(life, c.log(connectTerms), "loggia-sdk")
	c.settings.Choose(o.choices())
	var err error
	c.api, err = c.settings.Client()
	if err != nil {
		cancel()
		return nil, explain(ctx, connectTerms, err)
	}
	return c, nil
}

// API returns the client for all other requests, such as those for channels. See Explain for its errors.
func (c *Client) API() *client.Client { return c.api }

// Close releases the client's connections.
func (c *Client) Close() {
	c.cancel()
	c.api.Close()
}

func (o Options) choices() connection.Choices {
	given := func(value string) *string {
		if value == "" {
			return nil
		}
		return &value
	}
	choices := connection.Choices{
		Context:       given(o.Context),
		Token:         given(o.Token),
		TokenFile:     given(o.TokenFile),
		CACert:        given(o.CACert),
		Subscription:  given(o.Subscription),
		ResourceGroup: given(o.ResourceGroup),
	}
	if strings.Join(o.Addresses, ",") != "" {
		choices.Addresses = new(slices.Clone(o.Addresses))
	}
	return choices
}
