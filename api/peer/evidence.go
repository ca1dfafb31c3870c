package peer

import (
	"context"
	"log/slog"
	"net/http"
	"net/url"

	"loggia/api/resource"
	"loggia/api/respond"
	"loggia/gallery"
)

const (
	evidencePath = "/peer/v1/store-evidence"
	adoptKeyPath = "/peer/v1/adopt-key"
)

// Catalogs reads the catalogs of a node's stores after a recovery. *cataloger.Controller implements it.
type Catalogs interface {
	StoreEvidence(context.Context, gallery.StoreID) (resource.Evidence, error)
	AdoptKeyHere(context.Context, gallery.StoreID, gallery.Domain) error
}

// StoreEvidence asks a node which changes one of its stores records that were made after the state from which the
// cluster was recovered.
func (c *Client) StoreEvidence(ctx context.Context, node gallery.NodeID, store gallery.StoreID) (out resource.Evidence, err error) {
	err = c.json(ctx, http.MethodGet, node, evidencePath+"?"+url.Values{"store": {string(store)}}.Encode(), &out)
	return out, err
}

// AdoptKey asks a node to make its region use the wrapped data key that one of its stores has.
func (c *Client) AdoptKey(ctx context.Context, node gallery.NodeID, store gallery.StoreID, domain gallery.Domain) error {
	query := url.Values{"store": {string(store)}, "domain": {string(domain)}}
	return c.json(ctx, http.MethodPost, node, adoptKeyPath+"?"+query.Encode(), &struct{}{})
}

// EvidenceHandler serves Client.StoreEvidence and Client.AdoptKey, and passes other requests to next.
func EvidenceHandler(catalogs Catalogs, next http.Handler, log *slog.Logger) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var response any
		var err error
		switch {
		case r.URL.Path == evidencePath && r.Method == http.MethodGet:
			response, err = catalogs.StoreEvidence(r.Context(), gallery.StoreID(r.URL.Query().Get("store")))
		case r.URL.Path == adoptKeyPath && r.Method == http.MethodPost:
			query := r.URL.Query()
			response = struct{}{}
			err = catalogs.AdoptKeyHere(r.Context(), gallery.StoreID(query.Get("store")), gallery.Domain(query.Get("domain")))
		default:
			next.ServeHTTP(w, r)
			return
		}
		if err != nil {
			respond.Error(log, w, r, err)
			return
		}
		respond.JSON(w, http.StatusOK, response)
	})
}
