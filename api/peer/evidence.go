package peer

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/url"

	"loggia/api/resource"
	"loggia/api/respond"
	v1 "loggia/api/v1"
	"loggia/gallery"
)

const (
	evidencePath  = "/peer/v1/store-evidence"
	adoptKeyPath  = "/peer/v1/adopt-key"
	adoptDiskPath = "/peer/v1/adopt-disk"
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

// DiskAdopter makes disks from the data in a node's stores. *scrub.DiskAdopter implements it.
type DiskAdopter interface {
	AdoptDisk(context.Context, resource.StoredDisk) (v1.DiskAdoption, error)
}

// AdoptDisk starts or polls the adoption of a disk in one of a node's stores.
func (c *Client) AdoptDisk(ctx context.Context, node gallery.NodeID, disk resource.StoredDisk) (out v1.DiskAdoption, _ error) {
	text, err := json.Marshal(disk)
	if err == nil {
		err = c.json(ctx, http.MethodPost, node, adoptDiskPath+"?"+url.Values{"disk": {string(text)}}.Encode(), &out)
	}
	return out, err
}

// EvidenceHandler serves Client.StoreEvidence, Client.AdoptKey and Client.AdoptDisk, and passes other requests to next.
func EvidenceHandler(catalogs Catalogs, disks DiskAdopter, next http.Handler, log *slog.Logger) http.Handler {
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
		case r.URL.Path == adoptDiskPath && r.Method == http.MethodPost:
			var disk resource.StoredDisk
			err = json.Unmarshal([]byte(r.URL.Query().Get("disk")), &disk)
			if err == nil {
				response, err = disks.AdoptDisk(r.Context(), disk)
			}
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
