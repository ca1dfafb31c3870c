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
func (rt *Router) withConsole(ui *console.Console, api http.Handler) http.Handler {
	if ui == nil {
		return api
	}
	return ui.Handler(rt, api)
}

// RelayToNode lets a member serve a request. If it returns an error, nothing was written.
func (rt *Router) RelayToNode(w http.ResponseWriter, r *http.Request, node gallery.NodeID) error {
	if IsForwarded(r) || !slices.Contains(rt.o.Roster.NodesIn(""), node) {
		return errors.New("no route to the node")
	}
	body, err := io.ReadAll(respond.Body(w, r, maxBody))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), forwardTimeout)
	defer cancel()
	resp, err := rt.o.Peers.Forward(r.WithContext(ctx), node, body)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	return rt.relay(w, r, resp)
}
