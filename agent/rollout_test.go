package agent

import (
	"context"
	"errors"
	"testing"
	"time"

	v1 "loggia/api/v1"
	"loggia/gallery"
)

// failCheck leaves a running agent on 1.0.0, in its backoff after the check of 2.0.0.
func (h *host) failCheck() {
	h.images[0].Check, h.images[0].Keep = h.check, 2
	h.install("1.0.0")
	h.on("check 2.0.0", func(context.Context) error { return errors.New("no boot") })
	h.release("2.0.0")
	h.start()
	h.sleep(100 * time.Second)
	h.wantReport("current=1.0.0 target=2.0.0 held=[1.0.0 2.0.0]", "no boot")
}

func TestAbortedRolloutReturnsWithoutADownload(t *testing.T) {
	test(t, func(h *host) {
		h.failCheck()
		h.move(stable, "1.0.0")
		h.settle()
		h.wantReport("current=1.0.0 target= held=[1.0.0 2.0.0]", "")
		h.release("3.0.0")
		h.settle()
		h.want("1.0.0 3.0.0*")
		h.move(stable, "1.0.0")
		h.settle()
		h.want("1.0.0* 3.0.0")
		h.wantCalls("download 1.0.0", 1)
	})
}

func TestRetryEndsTheBackoff(t *testing.T) {
	test(t, func(h *host) {
		h.retry = 9
		h.failCheck()
		checks := h.count("check")
		h.on("check 2.0.0", hang)
		h.change(func() { h.retry = 7 }) // as after a restore
		h.settle()
		h.wantCalls("check", checks+1)
		h.wantReport("current=1.0.0 target=2.0.0 held=[1.0.0 2.0.0]", "")
		for _, r := range h.allReports() {
			if h.lastReport().Retry != 7 || r.Retry == 7 && r.Images[0].Error != "" {
				h.t.Fatalf("reported %+v, and finally %+v", r, h.lastReport())
			}
		}
	})
}

func TestRetryOfTheCurrentVersionIsAcknowledgedWithItsResult(t *testing.T) {
	test(t, func(h *host) {
		h.install("1.0.0")
		h.on("switch i-1.0.0", func(context.Context) error { <-time.After(3 * time.Second); return errors.New("broken") })
		h.onceFails("broken")
		h.change(func() { h.retry = 7 })
		h.start()
		for _, want := range []uint64{0, 7} {
			h.wantReport("current=1.0.0 target=1.0.0 held=[1.0.0]", "broken")
			if h.lastReport().Retry != want {
				h.t.Errorf("acknowledged %d, want %d", h.lastReport().Retry, want)
			}
			h.settle()
		}
	})
}

func TestOverloadIsNoFailureOfTheHost(t *testing.T) {
	for _, kind := range []gallery.Kind{gallery.ErrLimit, gallery.ErrUnavailable} {
		test(t, func(h *host) {
			h.on("download 1.0.0", func(context.Context) error { return v1.ToGallery(v1.Error{Code: string(kind), Message: "busy"}) })
			h.release("1.0.0")
			h.start()
			h.sleep(2 * time.Minute)
			h.wantReport("current= target=1.0.0 held=[]", "")
			if n := h.count("download"); len(h.errors) > 0 || n <= maxQuietFailures || n > 12 {
				h.t.Errorf("%s: %d attempts, errors %q", kind, n, h.errors)
			}
		})
	}
}

func TestAHeldOfferIsKeptWithoutASwitch(t *testing.T) {
	test(t, func(h *host) {
		h.offering, h.images[0].Check, h.images[0].Keep = true, h.check, 1
		h.install("1.0.0")
		h.on("download 2.0.0", func(context.Context) error { h.change(func() { h.halted = true }); return nil })
		h.release("2.0.0")
		h.start()
		h.sleep(time.Hour)
		h.wantReport("current=1.0.0 target=2.0.0 held=[1.0.0 2.0.0]", "")
		h.change(func() { h.halted = false })
		h.settle()
		h.want("2.0.0*")
		h.wantCalls("download 2.0.0", 1)
		h.wantCalls("check 2.0.0", 1)
	})
}

func TestReportsCarryEvidence(t *testing.T) {
	test(t, func(h *host) {
		h.failCheck()
		if r := h.lastReport().Images[0]; r.ErrorCode != v1.ReportErrorCheck || r.Check != gallery.HostCheckPassed ||
			r.CurrentContent == "" || r.TargetContent == "" {
			t.Errorf("reported %+v", r)
		}
	})
}
