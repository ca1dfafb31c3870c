// Package sdk publishes and pulls images from a Go program. Each call runs the code of the loggia command with the same
// name, and has its defaults, checks and resumption. The zero value of each options type works.
//
// A name is GALLERY/IMAGE/VERSION. Test errors with errors.Is against ErrUsage, ErrReplication and the kinds of package
// gallery, such as gallery.ErrNotFound.
package sdk

import (
	"context"
	"io"
	"os"
	"slices"
	"strings"
	"sync"

	"loggia/api/client"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/connection"
	"loggia/internal/clierr"
)

var (
	// ErrUsage marks an invalid argument or option. The message names the matching flag of the loggia command.
	ErrUsage = clierr.ErrUsage
	// ErrReplication means that a region has failed, or that the version was deleted during a wait.
	ErrReplication = clierr.ErrSomeFailed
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
}

// Client is safe for concurrent use. Its transfers share the memory budget of the process.
type Client struct {
	api      *client.Client
	settings *connection.Settings
	ui       *output.Printer
	cancel   context.CancelFunc
}

// Connect finds the cluster and the credentials. It sends a request only if it must log in, and ctx limits only that.
// The client renews its login until it is closed.
func Connect(ctx context.Context, o Options) (*Client, error) {
	life, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer context.AfterFunc(ctx, cancel)()
	c := &Client{ui: &output.Printer{Out: os.Stdout, Err: serialized(o.Log)}, cancel: cancel}
	c.settings = connection.New(life, c.ui, "loggia-sdk")
	c.settings.Choose(o.choices())
	var err error
	c.api, err = c.settings.Client()
	if err != nil {
		cancel()
		return nil, err
	}
	return c, nil
}

// API returns the client for all other requests, such as those for channels.
func (c *Client) API() *client.Client { return c.api }

// Close releases the client's connections.
func (c *Client) Close() {
	c.cancel()
	c.api.Close()
}

// serialized makes a writer safe for concurrent use. A file stays as it is, so that a terminal gets progress bars.
func serialized(w io.Writer) io.Writer {
	switch w.(type) {
	case nil:
		return io.Discard
	case *os.File:
		return w
	}
	return &lockedWriter{w: w}
}

type lockedWriter struct {
	mu sync.Mutex
	w  io.Writer
}

func (l *lockedWriter) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.w.Write(p)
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
		CACert:        given(o.CACert),
		Subscription:  given(o.Subscription),
		ResourceGroup: given(o.ResourceGroup),
	}
	if strings.Join(o.Addresses, ",") != "" {
		choices.Addresses = new(slices.Clone(o.Addresses))
	}
	return choices
}
