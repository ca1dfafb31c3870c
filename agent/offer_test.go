package agent

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"loggia/api/v1"
)

func TestOffersNeedOneConnectionAndNoLookup(t *testing.T) {
	test(t, func(h *host) {
		var dials atomic.Int64
		dial := h.access.Dial
		h.offering, h.access.Dial = true, func(ctx context.Context, network, addr string) (net.Conn, error) {
			dials.Add(1)
			return dial(ctx, network, addr)
		}
		h.on("download 2.0.0", func(context.Context) error { <-time.After(3 * time.Second); return nil })
		h.release("1.0.0")
		h.start()
		h.release("2.0.0")
		h.settle()
		h.wantReport("current=1.0.0 target=2.0.0 held=[1.0.0]", "")
		h.sleep(time.Hour)
		h.want("1.0.0 2.0.0*")
		h.revoke("2.0.0", "1.0.0")
		h.settle()
		h.want("1.0.0* 2.0.0(blocked)")
		h.revoke("1.0.0", "")
		h.settle()
		h.wantReport("current= target= held=[1.0.0! 2.0.0!]", "")
		h.undo("2.0.0")
		h.settle()
		h.want("1.0.0(blocked) 2.0.0*")
		h.change(func() {
			if h.lookups != 0 || dials.Load() != 1 {
				t.Errorf("%d lookups and %d connections", h.lookups, dials.Load())
			}
		})
	})
}

func TestOfferIsConfirmedBeforeTheSwitchAndObeysTheMemory(t *testing.T) {
	test(t, func(h *host) {
		h.offering = true
		h.release("1.0.0")
		h.start()
		h.on("install i-2.0.0", func(context.Context) error { h.revoke("2.0.0", "1.0.0"); return nil })
		h.release("2.0.0")
		h.settle()
		h.want("1.0.0* 2.0.0(blocked)")
		h.change(func() { // a restore loses the revocation
			h.position.Generation++
			h.versions["g/i/2.0.0"], h.channels[stable] = v1.Version{Name: "2.0.0", Disks: h.versions["g/i/2.0.0"].Disks}, "2.0.0"
		})
		h.sleep(time.Minute)
		h.wantCalls("switch i-2.0.0", 0)
	})
}
