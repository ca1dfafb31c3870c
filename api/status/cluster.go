package status

import (
	"bufio"
	"encoding/json"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"loggia/api/respond"
	"loggia/api/v1"
	"loggia/gallery"
)

// GetStatus serves GET /v1/status.
func (h *Handler) GetStatus(w http.ResponseWriter, r *http.Request) {
	query, err := parseQuery(r.URL.Query())
	if err != nil {
		respond.Error(h.log, w, r, err)
		return
	}
	status, versions, err := h.s.Status(r.Context(), query)
	if err == nil {
		err = writeStatus(w, status, versions)
	}
	if err != nil {
		respond.Error(h.log, w, r, err)
	}
}

func parseQuery(values url.Values) (v1.StatusQuery, error) {
	q := v1.StatusQuery{
		Versions: strings.ToLower(values.Get("versions")),
		Gallery:  values.Get("gallery"),
		Image:    values.Get("image"),
		Region:   values.Get("region"),
		State:    values.Get("state"),
		After:    values.Get("after"),
	}
	switch text := values.Get("problems"); strings.ToLower(text) {
	case "", "all":
	case "none":
		q.NoProblems = true
	default:
		return q, &gallery.Error{Kind: gallery.ErrInvalid, Field: "problems", Message: fmt.Sprintf("%q must be all or none", text)}
	}
	if text := values.Get("limit"); text != "" {
		var err error
		if q.Limit, err = strconv.Atoi(text); err != nil || q.Limit < 0 {
			return q, &gallery.Error{
				Kind:    gallery.ErrInvalid,
				Field:   "limit",
				Message: fmt.Sprintf("%q must be a positive number, or 0 for no limit", text),
			}
		}
	}
	return q, nil
}

// writeStatus encodes one version at a time, so that a request without a limit needs no more memory than a page.
// It returns an error only if nothing was written.
func writeStatus(w http.ResponseWriter, status v1.Status, versions iter.Seq[v1.VersionStatus]) error {
	head, err := json.Marshal(struct {
		v1.Status
		Versions []struct{} `json:"versions,omitempty"` // hides the embedded field
	}{Status: status})
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	w.Header().Set("Cache-Control", "no-cache")
	out := bufio.NewWriterSize(respond.Stream(w), 32<<10)
	defer out.Flush()
	fmt.Fprintf(out, `%s,"versions":[`, head[:len(head)-1])
	separator := ""
	for version := range versions {
		encoded, err := json.Marshal(version)
		if err == nil {
			_, err = fmt.Fprintf(out, "%s%s", separator, encoded)
		}
		if err != nil {
			return nil // the client is gone, or it sees unterminated JSON
		}
		separator = ","
	}
	fmt.Fprintln(out, "]}")
	return nil
}
