package fileserver

import (
	"context"
	"crypto/hmac"
	"net/http"
	"net/url"
	"path"
	"strings"

	"loggia/api/authn"
	"loggia/api/authz"
	"loggia/api/respond"
	"loggia/api/v1"
	"loggia/gallery"
)

func describe(u gallery.DownloadURL) v1.DownloadURL {
	return v1.DownloadURL{
		ID:        string(u.ID),
		Version:   u.Version.Version.String(),
		File:      path.Base(u.Path),
		CreatedBy: u.CreatedBy,
		Created:   u.Created,
		Expires:   u.Expires,
	}
}

func (h *Handler) create(w http.ResponseWriter, r *http.Request) error {
	var in v1.DownloadURLRequest
	if err := respond.Decode(w, r, &in); err != nil {
		return err
	}
	u, err := h.o.Service.CreateDownloadURL(r.Context(), r.PathValue("g"), r.PathValue("i"), r.PathValue("v"), in)
	if err != nil {
		return err
	}
	out := describe(u)
	file := h.o.Origin.Base(r) + (&url.URL{Path: u.Path}).EscapedPath()
	query := "?" + v1.SignatureParam + "=" + string(u.ID) + "." + h.o.Signer.SignDownload(u.ID, u.Path)
	out.URL = file + query
	out.SHA256URL = file + checksumSuffix + query
	w.Header().Set("Cache-Control", "no-store")
	respond.JSON(w, http.StatusOK, out)
	return nil
}

// ListDownloadURLs serves GET .../{v}/urls.
func (h *Handler) ListDownloadURLs(r *http.Request) (out v1.List[v1.DownloadURL], err error) {
	if _, _, err := h.o.Service.Barrier(r.Context(), r.URL.Query().Get("consistency")); err != nil {
		return out, err
	}
	rows, err := h.o.Service.DownloadURLs(r.Context(), r.PathValue("g"), r.PathValue("i"), r.PathValue("v"))
	out.Value = make([]v1.DownloadURL, len(rows))
	for i, u := range rows {
		out.Value[i] = describe(u)
	}
	return out, err
}

// RevokeDownloadURLs revokes the URL in the path, or all of the version's if the path has no id.
func (h *Handler) RevokeDownloadURLs(r *http.Request) error {
	id := gallery.AccessID(r.PathValue("id"))
	return h.o.Service.RevokeDownloadURLs(r.Context(), r.PathValue("g"), r.PathValue("i"), r.PathValue("v"), id)
}

type urlKey struct{}

// Authenticate passes a request with a valid signature to signed, as a request of the URL's creator, so that the usual
// permission check applies. Requests without a signature go to unsigned.
func (h *Handler) Authenticate(signed, unsigned http.Handler) http.Handler {
	return h.route(func(w http.ResponseWriter, r *http.Request) error {
		if !r.URL.Query().Has(v1.SignatureParam) {
			unsigned.ServeHTTP(w, r)
			return nil
		}
		u, err := h.verify(r)
		if err != nil {
			return err
		}
		creator, err := h.o.Access.URLCreator(u)
		if err != nil {
			return err
		}
		r = r.Clone(context.WithValue(authn.With(r.Context(), creator), urlKey{}, u.ID))
		r.URL.RawQuery = url.Values{v1.SubscriptionParam: {string(u.Subscription)}}.Encode()
		signed.ServeHTTP(w, r)
		return nil
	})
}

func (h *Handler) verify(r *http.Request) (*gallery.DownloadURL, error) {
	text, signature, _ := strings.Cut(r.URL.Query().Get(v1.SignatureParam), ".")
	id := gallery.AccessID(text)
	if !hmac.Equal([]byte(signature), []byte(h.o.Signer.SignDownload(id, strings.TrimSuffix(r.URL.Path, checksumSuffix)))) {
		return nil, &gallery.Error{Kind: gallery.ErrForbidden,
			Message: "the signature does not match the URL; use it exactly as loggia url printed it"}
	}
	if u, err := h.o.Service.ValidDownloadURL(r.Context(), id); err == nil {
		return u, nil
	}
	// Another node may have created it a moment ago.
	if _, _, err := h.o.Service.Barrier(r.Context(), ""); err != nil {
		return nil, err
	}
	return h.o.Service.ValidDownloadURL(r.Context(), id)
}

// stillAllowed repeats the checks of a request against the current state.
func (h *Handler) stillAllowed(ctx context.Context) error {
	if id, ok := ctx.Value(urlKey{}).(gallery.AccessID); ok {
		u, err := h.o.Service.ValidDownloadURL(ctx, id)
		if err == nil {
			_, err = h.o.Access.URLCreator(u)
		}
		if err != nil {
			return err
		}
	}
	return authz.Still(ctx)
}
