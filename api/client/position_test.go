package client

import (
	"errors"
	"net/http"
	"testing"

	"loggia/api/v1"
	"loggia/gallery"
)

func TestClientRequiresWhatItHasSeen(t *testing.T) {
	var required, position string
	var refusal gallery.Kind
	c := clientFor(t, func(w http.ResponseWriter, r *http.Request) {
		required = r.Header.Get(v1.MinPositionHeader)
		if w.Header().Set(v1.PositionHeader, position); refusal != "" {
			failingNode(refusal)(w, r)
		} else {
			healthyNode(w, r)
		}
	})
	read := func() error { _, err := c.Gallery(t.Context(), "g"); return err }
	write := func() error { return c.DeleteGallery(t.Context(), "g", Precondition{}) }
	frames := func() error { return c.Disk("g", "i", "1.0.0", -1).MarkUsed(t.Context()) }
	sync := func() error { _, err := c.SyncAgent(t.Context(), v1.AgentSync{}); return err }
	for i, step := range []struct {
		call           func() error
		position       string
		refusal        gallery.Kind
		required, seen string
	}{
		{read, "c:1:10", "", "none", "c:1:10"},
		{write, "c:1:12", "", "none", "c:1:12"},
		{write, "c:1:11", "", "none", "c:1:12"},
		{sync, "c:1:12", "", "c:1:12", "c:1:12"},
		{read, "", "", "c:1:12", "c:1:12"}, // an earlier release
		{read, "c:1:13", gallery.ErrNotFound, "c:1:12", "c:1:13"},
		{frames, "c:1:5", "", "none", "c:1:13"},
		{frames, "c:1:14", gallery.ErrRevoked, "none", "c:1:14"},
		{read, "c:900:901", "", "c:1:14", "c:900:901"},
		{frames, "c:900:902", "", "c:1:14", "c:900:901"},
		{read, "new:1:3", "", "c:900:901", "new:1:3"},
		{frames, "new:1:3", "", "none", "new:1:3"},
	} {
		position, refusal = step.position, step.refusal
		if err := step.call(); err != nil && !errors.Is(err, refusal) || required != step.required || c.Position().String() != step.seen {
			t.Errorf("step %d: required %s and has seen %s, want %s and %s; error %v", i, required, c.Position(), step.required, step.seen, err)
		}
	}
}
