package exit

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"loggia/cmd/loggia/workflow/publish"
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

func TestInterruptionsGiveTheNextStep(t *testing.T) {
	signaled, cancel := context.WithCancel(t.Context())
	cancel()
	request := &url.Error{Op: "Put", URL: "https://127.0.0.1:7443/v1/galleries/g", Err: context.Canceled}
	write := &gallery.Error{Kind: gallery.ErrUnknownOutcome, Op: "PUT /v1/galleries/g", Err: request}
	for want, cause := range map[string]error{
		"gallery g: interrupted; the last request may have taken effect, so check before you repeat it": fmt.Errorf("gallery g: %w", write),
		"interrupted while uploading -; this upload cannot resume, so the same command starts it again": &publish.UploadError{Path: "-"},
		"interrupted while uploading a; run the command again without --fresh to resume": &publish.UploadError{
			Path: "a", Resumable: true, Fresh: true},
	} {
		if err := AfterSignal(signaled, cause); Code(err) != Interrupted || err.Error() != want {
			t.Errorf("got %q and exit code %d, want %q", err, Code(err), want)
		}
	}
}
