// Package files serves a feed as a tree of qcow2 files and checksum lists.
//
//	IMAGE/IMAGE-VERSION.qcow2         the OS disk; "latest" or a channel in place of VERSION redirects
//	IMAGE/IMAGE.lunN-VERSION.qcow2    a data disk
//	IMAGE/FILE.sha256, FILE.sha512    the checksum line of one file, also of an alias
//	IMAGE/SHA256SUMS, SHA512SUMS      the checksum lines of all versions
package files

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"loggia/api/feed"
	"loggia/api/files"
	"loggia/api/respond"
	"loggia/gallery"
	"loggia/internal/digest"
)

// Handler serves the paths below feed.FilesPath. For clients that cannot send a password, the feed's secret may follow
// its address as a path segment.
func Handler(catalog feed.Catalog, log *slog.Logger) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			w.Header().Set("Allow", "GET, HEAD")
			http.Error(w, "a feed is read-only; use loggia publish", http.StatusMethodNotAllowed)
			return
		}
		address, path, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, feed.FilesPath), "/")
		password := feed.Password(r)
		if first, rest, _ := strings.Cut(path, "/"); feed.IsSecret(first) {
			password, path = first, rest
			r = r.Clone(r.Context()) // errors are logged with the path
			r.URL.Path, r.URL.RawPath = feed.FilesPath+address+"/"+path, ""
		}
		w.Header().Set("Cache-Control", "private, no-cache")
		f, err := catalog.Open(r.Context(), address, password)
		if err == nil {
			err = serve(w, r, f, path)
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

func serve(w http.ResponseWriter, r *http.Request, f feed.Feed, path string) error {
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
				lines = append(lines, checksumLine(disk, name == "SHA512SUMS", fileName(image, disk.LUN, version.Number())))
			}
		}
		return sendLines(w, r, lines)
	}
	return serveFile(w, r, f, image, imageName, name)
}

// fileSuffix matches what follows the image's name in a file name.
var fileSuffix = regexp.MustCompile(`^(?:\.lun(0|[1-9][0-9]?))?-([\w.-]+)\.qcow2(\.sha256|\.sha512)?$`)

func serveFile(w http.ResponseWriter, r *http.Request, f feed.Feed, image feed.Image, imageName, name string) error {
	var parts []string
	if len(name) > len(imageName) && strings.EqualFold(name[:len(imageName)], imageName) {
		parts = fileSuffix.FindStringSubmatch(name[len(imageName):])
	}
	if parts == nil {
		return &gallery.Error{Kind: gallery.ErrNotFound, Message: fmt.Sprintf(
			"no file %.200q; use %s, SHA256SUMS or SHA512SUMS", name, fileName(image, gallery.LUNOS, "VERSION"))}
	}
	lun, selector, checksum := gallery.LUNOS, parts[2], parts[3]
	if parts[1] != "" {
		lun, _ = strconv.Atoi(parts[1]) // matched as digits
	}
	version, err := f.Resolve(image, selector)
	if err != nil {
		return err
	}
	at := slices.IndexFunc(version.Digests.Files, func(disk gallery.FileDigests) bool { return disk.LUN == lun })
	switch {
	case at < 0:
		return &gallery.Error{Kind: gallery.ErrNotFound, Message: fmt.Sprintf("version %s has no disk at LUN %d", version.Number(), lun)}
	case checksum != "":
		return sendLines(w, r, []string{checksumLine(version.Digests.Files[at], checksum == ".sha512", strings.TrimSuffix(name, checksum))})
	case selector != version.Number():
		// The location is relative, so that it keeps the host and a secret in the path.
		w.Header().Set("Location", imageName+strings.TrimPrefix(fileName(image, lun, version.Number()), string(image.Definition.Ref.Image)))
		w.WriteHeader(http.StatusFound)
		return nil
	}
	return f.Serve(w, r, version, lun, func(d *files.Download) error {
		d.Name = fileName(image, lun, version.Number())
		return d.Send()
	})
}

// fileName puts the LUN before the version, so that a pattern such as IMAGE-*.qcow2 matches only OS disks.
func fileName(image feed.Image, lun int, selector string) string {
	if lun == gallery.LUNOS {
		return fmt.Sprintf("%s-%s.qcow2", image.Definition.Ref.Image, selector)
	}
	return fmt.Sprintf("%s.lun%d-%s.qcow2", image.Definition.Ref.Image, lun, selector)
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
			names = append(names, fileName(image, disk.LUN, selector))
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
