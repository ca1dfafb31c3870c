package upload

import (
	"errors"
	"testing"
	"time"

	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/steady"
)

// Two concurrent requests to open an upload share a session. If the first fails or the session is closed meanwhile, the
// second must not open anything in it, because that would never be closed.
func TestClosedSessionCannotBeOpened(t *testing.T) {
	const id = "6f6b5c9e-0000-4000-8000-000000000001"
	u := New(Options{Clock: steady.System{}})
	first, err := u.await(t.Context(), id, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	second, err := u.await(t.Context(), id, time.Now())
	if err != nil || second != first {
		t.Fatalf("another session, or %v", err)
	}
	u.drop(id, first)
	if err := u.begin(t.Context(), second, v1.UploadRequest{ID: id}, &gallery.Upload{ID: id}, ""); !errors.Is(err, gallery.ErrElsewhere) {
		t.Errorf("got %v, want ErrElsewhere", err)
	}
	if third, err := u.await(t.Context(), id, time.Now()); err != nil || third == first {
		t.Errorf("the upload cannot be opened again: %v", err)
	}
}
