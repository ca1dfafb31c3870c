package discovery

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"

	"loggia/api/respond"
	"loggia/gallery"
	"loggia/internal/httpclient"
)

const (
	exchangePath   = "/peer/v1/addresses"
	maxMessageSize = 1 << 20
)

// message is both the request and the response of an exchange.
type message struct {
	Node    gallery.NodeID            `json:"node"`
	Address string                    `json:"address"`
	Others  map[gallery.NodeID]string `json:"others,omitempty"`
}

// readMessage ignores unknown fields, which a later release may add.
func readMessage(r io.Reader) (m message, err error) {
	if err := json.NewDecoder(io.LimitReader(r, maxMessageSize)).Decode(&m); err != nil {
		return m, err
	}
	_, _, err = net.SplitHostPort(m.Address)
	return m, err
}

// Handler serves the exchange and passes other requests to next. caller names the authenticated node.
func (d *Directory) Handler(caller func(*http.Request) (gallery.NodeID, error), next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost || r.URL.Path != exchangePath {
			next.ServeHTTP(w, r)
			return
		}
		id, err := caller(r)
		if err != nil {
			respond.Error(d.o.Log, w, r, err)
			return
		}
		request, err := readMessage(r.Body)
		if err != nil {
			respond.Error(d.o.Log, w, r, &gallery.Error{Kind: gallery.ErrInvalid, Field: "body", Err: err})
			return
		}
		d.Record(id, request.Address)
		respond.JSON(w, http.StatusOK, message{Node: d.o.Self, Address: d.o.Address, Others: d.all()})
	})
}

// exchange announces this node to the node at address and returns its reply.
func (d *Directory) exchange(ctx context.Context, address string) (message, error) {
	ctx, cancel := context.WithTimeout(ctx, d.o.Timeout)
	defer cancel()
	body, err := json.Marshal(message{Node: d.o.Self, Address: d.o.Address})
	if err != nil {
		return message{}, err
	}
	// The scheme is http because Dial has done the TLS handshake.
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://node"+exchangePath, bytes.NewReader(body))
	if err != nil {
		return message{}, err
	}
	transport := httpclient.Unpooled(httpclient.Options{
		Dial: func(context.Context, string, string) (net.Conn, error) { return d.o.Cluster.Dial(ctx, address) }})
	response, err := transport.RoundTrip(request)
	if err != nil {
		return message{}, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return message{}, fmt.Errorf("unexpected response %s", response.Status)
	}
	return readMessage(response.Body)
}
