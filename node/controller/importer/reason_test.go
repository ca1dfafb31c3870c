package importer

import (
	"fmt"
	"testing"

	"loggia/blobstore"
	"loggia/gallery"
)

// An upload returns ErrLimit both for a full store and for a source that is too large. Only the latter is permanent.
func TestReasonOfAStoreThatIsFull(t *testing.T) {
	limit := &gallery.Error{Kind: gallery.ErrLimit, Op: "upload"}
	if r, final := reasonOf(fmt.Errorf("send batch: %w", limit)); r != gallery.ReasonSourceInvalid || !final {
		t.Errorf("a limit: %s, final %v", r, final)
	}
	limit.Err = fmt.Errorf("put: %w", blobstore.ErrFull)
	if r, final := reasonOf(fmt.Errorf("send batch: %w", limit)); r != gallery.ReasonStoreFull || final {
		t.Errorf("a full store: %s, final %v", r, final)
	}
}

// A refusal or a missing object in the region's own store is temporary, and is not blamed on the source.
func TestReasonOfOurOwnStore(t *testing.T) {
	for _, cause := range []error{blobstore.ErrForbidden, blobstore.ErrNotFound, blobstore.ErrUnavailable} {
		err := fmt.Errorf("send batch: %w", &gallery.Error{Kind: gallery.ErrUnavailable, Op: "upload", Err: fmt.Errorf("put: %w", cause)})
		if r, final := reasonOf(err); r != gallery.ReasonStoreUnavailable || final {
			t.Errorf("%v: %s, final %v", cause, r, final)
		}
	}
}
