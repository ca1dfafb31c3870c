package peer

import (
	"context"
	"log/slog"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"loggia/api/respond"
	"loggia/gallery"
)

const storedBytesPath = "/peer/v1/stored-bytes"

// StoredBytes is the size of the repositories in a store.
type StoredBytes struct {
	Bytes    *int64    `json:"bytes,omitempty"` // nil if it is unknown
	Measured time.Time `json:"measured,omitzero"`
	Note     string    `json:"note,omitempty"` // why Bytes is unknown or outdated
}

// StoredBytes asks a node to measure one of its stores, as of a log index.
func (c *Client) StoredBytes(ctx context.Context, node gallery.NodeID, store gallery.StoreID, index uint64) (out StoredBytes, err error) {
	query := url.Values{"store": {string(store)}, "index": {strconv.FormatUint(index, 10)}}
	err = c.json(ctx, http.MethodGet, node, storedBytesPath+"?"+query.Encode(), &out)
	return out, err
}

// StoreMeter measures a store of the local node, once its state has reached a log index.
type StoreMeter interface {
	StoredBytes(ctx context.Context, store gallery.StoreID, index uint64) (StoredBytes, error)
}

// StoredBytesHandler serves Client.StoredBytes to the callers that admit accepts, and passes other requests to next.
func StoredBytesHandler(meter StoreMeter, admit func(*http.Request) error, next http.Handler, log *slog.Logger) http.Handler {
	measure := func(r *http.Request) (StoredBytes, error) {
		if err := admit(r); err != nil {
			return StoredBytes{}, err
		}
		index, err := strconv.ParseUint(r.URL.Query().Get("index"), 10, 64)
		if err != nil {
			return StoredBytes{}, &gallery.Error{Kind: gallery.ErrInvalid, Field: "index", Message: "must be a number"}
		}
		return meter.StoredBytes(r.Context(), gallery.StoreID(r.URL.Query().Get("store")), index)
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != storedBytesPath || r.Method != http.MethodGet {
			next.ServeHTTP(w, r)
			return
		}
		out, err := measure(r)
		if err != nil {
			respond.Error(log, w, r, err)
			return
		}
		respond.JSON(w, http.StatusOK, out)
	})
}
