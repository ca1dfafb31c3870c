package console

import (
	"bytes"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"strings"
	"time"

	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/web"
)

// contentTypes avoids the host's MIME tables: browsers refuse a module that has the wrong type.
var contentTypes = map[string]string{
	".html": "text/html; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
	".css":  "text/css; charset=utf-8",
	".svg":  "image/svg+xml",
}

// serveAsset serves /ui/static/. Any other path is a deep link and gets the page.
func serveAsset(w http.ResponseWriter, r *http.Request) (any, error) {
	name := strings.TrimPrefix(r.URL.Path, root)
	if !strings.HasPrefix(name, "static/") {
		name = "static/index.html"
	}
	content, err := fs.ReadFile(web.Files, name)
	if err != nil || r.Method != http.MethodGet && r.Method != http.MethodHead {
		return nil, &gallery.Error{Kind: gallery.ErrNotFound, Resource: r.URL.Path, Message: "no such route"}
	}
	w.Header().Set("Content-Type", contentTypes[path.Ext(name)])
	w.Header().Set("Cache-Control", "no-cache")
	w.Header().Set("ETag", fmt.Sprintf("%q", digest.Of(content).Short()))
	http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(content))
	return nil, nil
}
