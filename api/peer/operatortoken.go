package peer

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"time"

	"loggia/api/respond"
	"loggia/gallery"
	"loggia/internal/digest"
)

const operatorTokenPath = "/peer/v1/operator-token"

// OperatorToken is a token that the holder of a node's data directory has generated. Its secret stays there.
type OperatorToken struct {
	ID   gallery.TokenID `json:"id"`
	Hash digest.Digest   `json:"hash"`
	Name string          `json:"name"`
	TTL  time.Duration   `json:"ttl,omitempty"`
	// For is the node whose data directory was used. A node sets it when it forwards the request to the leader.
	For gallery.NodeID `json:"for,omitempty"`
}

// TokenIssuer adds operator tokens to the cluster state. It must authorize the caller.
type TokenIssuer interface {
	Issue(ctx context.Context, caller gallery.NodeID, t OperatorToken) (TokenValidity, error)
}

// TokenValidity is the lifetime of a token by the cluster's clock. Expires is zero if the token never expires.
type TokenValidity struct {
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires,omitzero"`
}

// IssueOperatorToken asks a node to add a token. The request is idempotent.
func (c *Client) IssueOperatorToken(ctx context.Context, node gallery.NodeID, t OperatorToken) (valid TokenValidity, err error) {
	body, err := json.Marshal(t)
	if err != nil {
		return valid, err
	}
	resp, err := c.request(ctx, http.MethodPost, node, operatorTokenPath, body)
	if err != nil {
		return valid, err
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(http.MaxBytesReader(nil, resp.Body, maxJSON)).Decode(&valid); err != nil {
		return valid, &gallery.Error{Kind: gallery.ErrUnknownOutcome, Op: "issue a token", Err: err}
	}
	return valid, nil
}

// OperatorTokenHandler serves Client.IssueOperatorToken and passes other requests to next.
func OperatorTokenHandler(
	issuer TokenIssuer, caller func(*http.Request) (gallery.NodeID, error), next http.Handler, log *slog.Logger,
) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != operatorTokenPath || r.Method != http.MethodPost {
			next.ServeHTTP(w, r)
			return
		}
		var token OperatorToken
		var valid TokenValidity
		from, err := caller(r)
		if err == nil {
			err = respond.Decode(w, r, &token)
		}
		if err == nil {
			valid, err = issuer.Issue(r.Context(), from, token)
		}
		if err != nil {
			respond.Error(log, w, r, err)
			return
		}
		respond.JSON(w, http.StatusOK, valid)
	})
}
