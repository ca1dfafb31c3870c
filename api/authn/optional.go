package authn

import "net/http"

// Optional adds the principal to requests with a valid bearer token, and passes all others on without one.
func Optional(v Verifier, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if token := bearer(r.Header.Get("Authorization")); token != "" {
			if p, err := v.Verify(r.Context(), token); err == nil {
				r = r.WithContext(With(r.Context(), p))
			}
		}
		next.ServeHTTP(w, r)
	})
}
