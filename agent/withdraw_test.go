package agent

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"loggia/agent/driver"
)

func TestRevocationDuringADownloadHold(t *testing.T) {
	test(t, func(h *host) {
		h.install("1.0.0", "2.0.0")
		h.start()
		h.change(func() { h.held = true })
		h.revoke("2.0.0", "1.0.0")
		h.settle()
		h.want("1.0.0 2.0.0(blocked)")
		h.wantReport("current= target= held=[1.0.0 2.0.0!]", "")
		h.change(func() { h.held = false })
		h.settle()
		h.want("1.0.0* 2.0.0(blocked)")
		h.undo("2.0.0")
		h.settle()
		h.change(func() { h.held = true })
		h.sleep(time.Hour)
		h.want("1.0.0 2.0.0*")
	})
}

func TestHungWithdrawalDelaysNoOther(t *testing.T) {
	test(t, func(h *host) {
		h.install("1.0.0", "2.0.0", "3.0.0")
		h.start()
		h.on("withdraw i-1.0.0", hang)
		h.revoke("1.0.0", "")
		h.settle()
		h.revoke("3.0.0", "2.0.0")
		h.settle()
		h.want("1.0.0 2.0.0* 3.0.0(blocked)")
	})
}

func TestHungFallbackDelaysAWithdrawalBriefly(t *testing.T) {
	test(t, func(h *host) {
		h.install("1.0.0", "2.0.0")
		h.start()
		h.on("inspect i-1.0.0", hang)
		h.revoke("2.0.0", "1.0.0")
		h.sleep(withdrawStepTimeout + time.Minute)
		h.want("1.0.0 2.0.0(blocked)")
	})
}

func TestSlowSwitchAwayEnds(t *testing.T) {
	test(t, func(h *host) {
		h.install("1.0.0")
		h.start()
		h.on("switch +", func(ctx context.Context) error {
			select {
			case <-time.After(5 * withdrawStepTimeout):
			case <-ctx.Done():
			}
			return ctx.Err()
		})
		h.revoke("1.0.0", "")
		h.sleep(withdrawStepTimeout + time.Minute)
		h.want("1.0.0(blocked)")
		h.wantReport("current=1.0.0 target= held=[1.0.0]", "") // on libvirt, only the switch withdraws it
		h.sleep(5 * withdrawStepTimeout)
		h.wantReport("current= target= held=[1.0.0!]", "")
	})
}

func TestLateImportIsWithdrawnWithoutAReplacement(t *testing.T) {
	test(t, func(h *host) {
		h.on("install i-1.0.0", fail(errBroken))
		h.release("1.0.0")
		h.onceFails("broken")
		h.revoke("1.0.0", "")
		h.once()
		h.objects["i-1.0.0"] = &fakeObject{content: "1.0.0"}
		h.once()
		h.want("1.0.0(blocked)")
	})
}

func TestDamagedObjectInUseIsReplaced(t *testing.T) {
	test(t, func(h *host) {
		h.randomIDs = true
		h.install("1.0.0")
		h.objects["i-1.0.0#1"].partial = true
		h.on("remove i-1.0.0#1", fail(fmt.Errorf("a VM: %w", driver.ErrInUse)))
		h.once()
		h.once()
		h.want("1.0.0(partial) 1.0.0*")
		if r := h.reported(); r.Current != "1.0.0" || strings.Contains(r.Error, "in use") {
			t.Errorf("reported %+v", r)
		}
	})
}

func TestRevokedObjectIsBlockedIfItsRemovalFails(t *testing.T) {
	test(t, func(h *host) {
		h.install("1.0.0", "2.0.0")
		h.objects["i-1.0.0"].partial = true
		h.on("remove i-1.0.0", fail(errBroken))
		h.revoke("1.0.0", "")
		h.onceFails("broken")
		if !h.objects["i-1.0.0"].blocked {
			t.Errorf("the revoked version is not blocked: %q", h.calls)
		}
	})
}
