package exit

import (
	"context"
	"errors"
	"strings"
	"testing"

	"loggia/gallery"
)

func TestFailedShutdownIsNotAnInterruption(t *testing.T) {
	signaled, cancel := context.WithCancel(t.Context())
	cancel()
	if err := AfterSignal(signaled, Shutdown(nil)); err != nil {
		t.Errorf("a clean shutdown: %v", err)
	}

	for code, cause := range map[int]error{
		Failed:   errors.New("cannot sync"),
		NotFound: gallery.ErrNotFound,
		NoLeader: gallery.ErrUnknownOutcome,
	} {
		if err := AfterSignal(signaled, Shutdown(cause)); Code(err) != code || err.Error() != cause.Error() {
			t.Errorf("a failed shutdown: exit code %d, want %d: %v", Code(err), code, err)
		}
		if err := AfterSignal(signaled, cause); Code(err) != Interrupted || !strings.HasPrefix(err.Error(), "interrupted") {
			t.Errorf("an interrupted request: exit code %d: %v", Code(err), err)
		}
	}
}
