package router

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"

	"loggia/api/console"
	"loggia/api/respond"
	"loggia/gallery"
)

// withConsole serves the web console, if there is one, in front of the APIs.
func (f *Front) withConsole(refuse refusal, api http.Handler) http.Handler {
	if f.o.Console == nil {
		return api
	}
	return f.o.Console.Handler(console.Router{API: api, Base: f.Base, Current: f.current(refuse), Relay: f.relayToNode})
}

// relayToNode lets a member serve a request. If it returns an error, nothing was written.
func (f *Front) relayToNode(w http.ResponseWriter, r *http.Request, node gallery.NodeID) error {
	if forwarded(r) || !slices.Contains(f.o.Nodes(""), node) {
		return errors.New("no route to the node")
	}
	body, err := io.ReadAll(respond.Body(w, r, maxBody))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), patience)
	defer cancel()
	resp, err := f.o.Peers.Forward(r.WithContext(ctx), node, body)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	return f.relay(w, r, resp)
}
