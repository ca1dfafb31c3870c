package peer

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"

	"loggia/api/respond"
	"loggia/gallery"
)

const (
	hostContactsPath = "/peer/v1/hosts/contacts"
	// maxHostContacts limits a request, in bytes. It fits a batch of the largest reports.
	maxHostContacts = 32 << 20
)

// HostContactsHandler lets members deliver and query the contacts of hosts, in front of next.
// serve must refuse requests that do not come from a member.
func HostContactsHandler[In, Out any](serve func(*http.Request, In) (Out, error), next http.Handler, log *slog.Logger) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != hostContactsPath || r.Method != http.MethodPost {
			next.ServeHTTP(w, r)
			return
		}
		var in In
		if err := json.NewDecoder(respond.Body(w, r, maxHostContacts)).Decode(&in); err != nil {
			respond.Error(log, w, r, &gallery.Error{Kind: gallery.ErrInvalid, Field: "body", Err: err})
		} else if out, err := serve(r, in); err != nil {
			respond.Error(log, w, r, err)
		} else {
			respond.JSON(w, http.StatusOK, out)
		}
	})
}

// HostContacts sends a request to the leader's HostContactsHandler.
func (c *Client) HostContacts(ctx context.Context, leader gallery.NodeID, in, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	response, err := c.request(ctx, http.MethodPost, leader, hostContactsPath, body)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if body, err = io.ReadAll(io.LimitReader(response.Body, maxJSON)); err != nil {
		return err
	}
	return json.Unmarshal(body, out)
}
