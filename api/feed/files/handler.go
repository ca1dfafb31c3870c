// Package files serves a feed as a tree of disk files and checksum lists.
//
//	IMAGE/IMAGE-VERSION.qcow2         the OS disk, also as .raw or .iso; "latest" or a channel as VERSION redirects
//	IMAGE/IMAGE.lunN-VERSION.qcow2    a data disk
//	IMAGE/FILE.sha256, FILE.sha512    the checksum line of one file, also of an alias
//	IMAGE/SHA256SUMS, SHA512SUMS      the checksum lines of all qcow2 files
//	IMAGE/undated/FILE                the same file without Last-Modified
package files

import (
	"bytes"
	"encoding/hex"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"loggia/api/feed"
	"loggia/api/fileserver"
	"loggia/api/respond"
	"loggia/gallery"
	"loggia/internal/digest"
)

// Handler serves the paths below feed.FilesPath. For clients that cannot send a password, the feed's secret may follow
// its address as a path segment.
func Handler(catalog feed.Catalog, server *fileserver.Server, log *slog.Logger) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			w.Header().Set("Allow", "GET, HEAD")
			http.Error(w, "a feed is read-only; use loggia publish", http.StatusMethodNotAllowed)
			return
		}

		address, path, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, feed.FilesPath), "/")
		password := feed.Password(r)
		if first, rest, _ := strings.Cut(path, "/"); feed.IsSecret(first) {
			password = first
			path = rest
			r = r.Clone(r.Context()) // errors are logged with the path
			r.URL.Path = feed.FilesPath + address + "/" + path
			r.URL.RawPath = ""
		}

		w.Header().Set("Cache-Control", "private, no-cache")
		f, err := catalog.Open(r.Context(), address, password)
		if err == nil {
			err = serve(w, r, server, f, path)
		}
		if err == nil {
			return
		}

		if gallery.KindOf(err) == gallery.ErrUnauthenticated {
			w.Header().Set("WWW-Authenticate", `Basic realm="Loggia feed"`)
		}
		respond.Error(log, w, r, err)
	})
}

func serve(w http.ResponseWriter, r *http.Request, server *fileserver.Server, f feed.Feed, path string) error {
	var lines []string
	if path == "" {
		for _, image := range f.Images() {
			lines = append(lines, string(image.Definition.Ref.Image)+"/")
		}
		return sendLines(w, r, lines)
	}

	imageName, name, _ := strings.Cut(path, "/")
	image, err := f.Image(imageName)
	if err != nil {
		return err
	}

	switch name {
	case "":
		return sendLines(w, r, directory(image))
	case "SHA256SUMS", "SHA512SUMS":
		for _, version := range image.Versions {
			for _, disk := range version.Digests.Files {
				lines = append(lines, checksumLine(disk, name == "SHA512SUMS", qcow2Name(image, disk.LUN, version.Number())))
			}
		}
		return sendLines(w, r, lines)
	}

	file, err := parseFile(imageName, name)
	if err != nil {
		return err
	}
	return serveFile(w, r, server, f, image, file)
}

func checksumLine(disk gallery.FileDigests, sha512 bool, name string) string {
	if sha512 {
		return hex.EncodeToString(disk.SHA512[:]) + "  " + name
	}
	return hex.EncodeToString(disk.SHA256[:]) + "  " + name
}

func directory(image feed.Image) []string {
	names := []string{"SHA256SUMS", "SHA512SUMS"}
	add := func(selector string, version feed.Version) {
		for _, disk := range version.Digests.Files {
			names = append(names, qcow2Name(image, disk.LUN, selector))
		}
	}
	for _, version := range image.Versions {
		add(version.Number(), version)
	}
	for _, alias := range slices.Sorted(maps.Keys(image.Aliases)) {
		add(alias, image.Aliases[alias])
	}
	return names
}

func sendLines(w http.ResponseWriter, r *http.Request, lines []string) error {
	var body []byte
	for _, line := range lines {
		body = append(append(body, line...), '\n')
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("ETag", `"`+digest.Of(body).String()+`"`)
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(body))
	return nil
}
