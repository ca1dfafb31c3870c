package sas

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"

	"loggia/api/audit"
	"loggia/api/fileserver"
	"loggia/api/respond"
	"loggia/gallery"
	"loggia/internal/steady"
)

// Disks resolves SAS URLs.
type Disks interface {
	// Resolve finds the disk of a snapshot, as a fixed VHD or raw. It fails with gallery.ErrNotFound if the access does
	// not exist or was revoked, and with gallery.ErrUnavailable if this region has no replica.
	Resolve(ctx context.Context, ref gallery.SnapshotRef, access gallery.AccessID, raw bool) (fileserver.Source, error)
}

// Handler serves Path: GET and HEAD, with ranges. The URL is the credential.
func Handler(s *Signer, d Disks, server *fileserver.Server, clock steady.Source, log *slog.Logger) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Content-Type-Options", "nosniff")
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			w.Header().Set("Allow", "GET, HEAD")
			http.Error(w, "only GET and HEAD are allowed", http.StatusMethodNotAllowed)
			return
		}
		ref, access, err := s.Read(strings.TrimPrefix(r.URL.Path, Path), clock.Now())
		var source fileserver.Source
		if err == nil {
			audit.Download(r.Context(), ref.Kind.Type(), ref.Scope()) // so that a refusal is logged too
			source, err = d.Resolve(r.Context(), ref, access, strings.EqualFold(r.URL.Query().Get("format"), "raw"))
		}
		if err == nil {
			err = sendBlob(server, w, r, source)
		}
		switch {
		case errors.Is(err, errInvalidURL), errors.Is(err, gallery.ErrNotFound):
			http.Error(w, errInvalidURL.Error(), http.StatusForbidden)
		case errors.Is(err, gallery.ErrLimit), errors.As(err, new(*blobError)):
			writeBlobError(w, err, log)
		case err != nil:
			nameless := r.Clone(r.Context())
			nameless.URL.Path = Path // the URL is a secret and must not be logged
			respond.Error(log, w, nameless, err)
		}
	})
}

func sendBlob(server *fileserver.Server, w http.ResponseWriter, r *http.Request, source fileserver.Source) error {
	comp, err := downloadOperation(r)
	if err != nil {
		return err
	}
	d, err := server.Open(w, r, source)
	if err != nil {
		return err
	}
	defer d.Close()
	describePageBlob(d.Writer, d.Size)
	if comp == "pagelist" {
		return writePageList(d.Writer, r, d.Size, d.Extents)
	}
	r.Header.Set("Range", requestedRange(r.Header))
	return d.Send()
}

// AcceptEscaped makes SAS URLs routable after AzCopy or an Azure SDK has rebuilt them. These split the path into the
// container "v1" and the blob "links/TOKEN", and escape the slash in the blob's name.
func AcceptEscaped(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.RawPath != "" && strings.HasPrefix(r.URL.Path, Path) {
			r = r.Clone(r.Context())
			r.URL.RawPath = ""
		}
		next.ServeHTTP(w, r)
	})
}
