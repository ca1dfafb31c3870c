package peer

import (
	"context"
	"log/slog"
	"net/http"
	"net/url"

	"loggia/api/respond"
	"loggia/gallery"
)

const storeProbePath = "/peer/v1/store-probe"

type storeProbe struct {
	Seen bool `json:"seen"`
}

// ProbeFinder looks for the object that a node of a restored cluster writes before it takes over a store.
type ProbeFinder interface {
	SeesProbe(ctx context.Context, store gallery.StoreID, writer gallery.NodeID, nonce string) (bool, error)
}

// SeesStoreProbe asks a node whether it finds this node's probe object in a store that it has in service. It fails for
// a release without that route.
func (c *Client) SeesStoreProbe(ctx context.Context, node gallery.NodeID, store gallery.StoreID, nonce string) (bool, error) {
	var response storeProbe
	query := url.Values{"store": {string(store)}, "nonce": {nonce}}
	err := c.json(ctx, http.MethodGet, node, storeProbePath+"?"+query.Encode(), &response)
	return response.Seen, err
}

// StoreProbeHandler serves Client.SeesStoreProbe and passes other requests to next. The caller needs a certificate of
// the cluster but is not a member, so it learns nothing else, not even the store's error.
func StoreProbeHandler(
	stores ProbeFinder, caller func(*http.Request) (gallery.NodeID, error), next http.Handler, log *slog.Logger,
) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != storeProbePath || r.Method != http.MethodGet {
			next.ServeHTTP(w, r)
			return
		}
		writer, err := caller(r)
		if err != nil {
			respond.Error(log, w, r, err)
			return
		}
		store := gallery.StoreID(r.URL.Query().Get("store"))
		seen, err := stores.SeesProbe(r.Context(), store, writer, r.URL.Query().Get("nonce"))
		if seen {
			log.Warn("a restored copy of this cluster is configured with a store that is in service here; give it a copy of the store",
				"id", store, "caller", writer, "address", r.RemoteAddr)
		} else if err != nil {
			log.Warn("could not tell a restored copy of this cluster whether it has the same store", "id", store, "error", err)
		}
		respond.JSON(w, http.StatusOK, storeProbe{seen})
	})
}
