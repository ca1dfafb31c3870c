package audit

import (
	"context"
	"net/http"

	"loggia/gallery"
)

// DryRunHandler serves a write that a dry run has made up. Like a read, it is logged only if it is denied.
func DryRunHandler(next http.Handler, record func(gallery.Event)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t := &trail{}
		ctx, _ := WithSources(context.WithValue(WithNote(r.Context(), "dry run"), trailKey{}, t)) // nothing is copied
		next.ServeHTTP(&statusWriter{ResponseWriter: w, onStatus: func(status int) {
			if event := t.outcome(status, w.Header().Get("x-ms-error-code")); event.Category == gallery.CategorySecurity {
				record(event)
			}
		}}, r.WithContext(ctx))
	})
}
