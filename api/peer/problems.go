package peer

import (
	"context"
	"encoding/json"
	"net/http"

	"loggia/api/respond"
	v1 "loggia/api/v1"
	"loggia/gallery"
)

const (
	problemsPath = "/peer/v1/problems"
	maxProblems  = 1 << 20   // bytes of one report
	linkTestSize = 128 << 10 // net/http reads a body of this size before it responds, even if the handler ignores it
)

// SendProblems tells a node of this node's own problems. It fails for a release without that route.
func (c *Client) SendProblems(ctx context.Context, node gallery.NodeID, problems []v1.Problem) error {
	body, err := json.Marshal(problems)
	if err != nil {
		return err
	}
	return c.send(ctx, http.MethodPost, node, problemsPath, body)
}

// TestLink sends a node of any release a request that is larger than a Raft entry.
func (c *Client) TestLink(ctx context.Context, node gallery.NodeID) error {
	return c.send(ctx, http.MethodGet, node, termPath, make([]byte, linkTestSize))
}

func (c *Client) send(ctx context.Context, method string, node gallery.NodeID, path string, body []byte) error {
	response, err := c.request(ctx, method, node, path, body)
	if err != nil {
		return err
	}
	return response.Body.Close()
}

func (h *handler) problems(w http.ResponseWriter, r *http.Request) {
	var problems []v1.Problem
	if err := json.NewDecoder(respond.Body(w, r, maxProblems)).Decode(&problems); err != nil {
		respond.Error(h.log, w, r, &gallery.Error{Kind: gallery.ErrInvalid, Field: "body", Err: err})
		return
	}
	h.s.ReceiveProblems(nodeOf(r.Context()), problems)
}
