package router

import (
	"context"
	"net/http"

	"loggia/gallery"
)

// Substitutes names the node that takes this one's work while its index cache is full or loading, or else "".
// *stores.RepositoryCache implements it.
type Substitutes interface {
	SubstituteForAll() gallery.NodeID
	SubstituteForDisk(ctx context.Context, k gallery.RepositoryKey, size int64) gallery.NodeID
}

// ToNewHolder lets this node's substitute, if it has one, take over the upload in the path. ToHolder then sends the other
// requests there, so a client needs no second address.
func (rt *Router) ToNewHolder(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var substitute gallery.NodeID
		row := rt.o.State.View().Upload(gallery.UploadID(r.PathValue("id")))
		openHere := row != nil && row.State == gallery.UploadOpen && row.Region == rt.o.Region
		if openHere && !IsForwarded(r) {
			substitute = rt.o.Substitutes.SubstituteForDisk(r.Context(), row.Repository(), row.Size)
		}
		if substitute == "" {
			next.ServeHTTP(w, r)
		} else if err := rt.streamTo(w, r, substitute); err != nil {
			rt.Refuse(w, r, err)
		}
	})
}
