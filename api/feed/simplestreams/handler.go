// Package simplestreams serves feeds as image servers for Incus and LXD.
package simplestreams

import (
	"bytes"
	"log/slog"
	"net/http"
	"regexp"
	"strings"
	"time"

	"loggia/api/feed"
	"loggia/api/fileserver"
	"loggia/api/respond"
	"loggia/gallery"
	"loggia/internal/feedformat"
)

// Paths below a feed's base URL.
const (
	indexPath    = "streams/v1/index.json"
	productsPath = "streams/v1/images.json"
	metadataFile = "metadata.tar.xz"
	diskFile     = "disk.qcow2"
)

var filePattern = regexp.MustCompile(`^images/([^/]+)/(\d+\.\d+\.\d+)/(metadata\.tar\.xz|disk\.qcow2)$`)

// Handler serves the paths below feed.SimplestreamsPath: ADDRESS/FILE, or ADDRESS/SECRET/FILE for a private feed.
func Handler(catalog feed.Catalog, server *fileserver.Server, log *slog.Logger) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Cache-Control", "private, no-cache")
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			w.Header().Set("Allow", "GET, HEAD")
			http.Error(w, "a feed is read-only; add versions with loggia publish", http.StatusMethodNotAllowed)
			return
		}
		address, path, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, feed.SimplestreamsPath), "/")
		password := feed.Password(r)
		// Clients first send the path over plain HTTP, so it may hold a feed's secret but never a Loggia token.
		if strings.HasPrefix(path, feed.SecretPrefix) {
			password, path, _ = strings.Cut(path, "/")
		}
		r = r.Clone(r.Context())
		r.URL.Path, r.URL.RawPath = feed.SimplestreamsPath+address+"/"+path, "" // keeps the secret out of the log

		f, err := catalog.OpenSimplestreams(r.Context(), address, password)
		if err == nil {
			err = serve(w, r, server, f, path)
		}
		if err != nil {
			if gallery.KindOf(err) == gallery.ErrUnauthenticated {
				w.Header().Set("WWW-Authenticate", `Basic realm="loggia"`)
			}
			respond.Error(log, w, r, err)
		}
	})
}

func serve(w http.ResponseWriter, r *http.Request, server *fileserver.Server, f feed.Feed, path string) error {
	switch path {
	case indexPath:
		respond.JSON(w, http.StatusOK, newIndex(f.Images()))
		return nil
	case productsPath:
		respond.JSON(w, http.StatusOK, newProductList(f.Images()))
		return nil
	}

	parts := filePattern.FindStringSubmatch(path)
	if parts == nil {
		return &gallery.Error{Kind: gallery.ErrNotFound, Message: "no such file; the index is at " + indexPath}
	}
	image, err := f.Image(parts[1])
	if err != nil {
		return err
	}
	v, err := f.Resolve(image, parts[2])
	if err != nil {
		return err
	}

	if parts[3] == metadataFile {
		w.Header().Set("Content-Type", "application/x-xz")
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(feedformat.IncusMetadata(v.Identity())))
		return nil
	}

	d, err := feed.OpenDisk(w, r, server, f, v, gallery.LUNOS, fileserver.QCOW2)
	if err != nil {
		return err
	}
	defer d.Close()
	d.Name = diskFile
	return d.Send()
}
