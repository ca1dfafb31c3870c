package netlab

import (
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// The test sends a burst of packets at one instant, and measures in virtual time when the last has arrived.
func TestRelayDeliversOnTime(t *testing.T) {
	const delay, size = 50 * time.Millisecond, 12_500 // a packet takes 1 ms at 100 Mbit/s
	for name, c := range map[string]struct {
		rate           int64
		sent, accepted int
		took           time.Duration
	}{
		"one packet":                      {0, 1, 1, delay},
		"a long link holds many packets":  {0, 1000, 1000, delay},
		"uplink and downlink are limited": {100e6, 1, 1, delay + 2*time.Millisecond},
		"a burst arrives at the rate":     {100e6, 200, 200, delay + 201*time.Millisecond},
		"a full queue drops the rest":     {100e6, 1000, 251, delay + 252*time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			device, err := os.CreateTemp(t.TempDir(), "")
			if err != nil {
				t.Fatal(err)
			}
			defer device.Close()
			synctest.Test(t, func(t *testing.T) {
				r := &relay{to: &tun{device}, cut: new(atomic.Bool), rate: c.rate, up: &shaper{}, down: &shaper{},
					queue: make(chan packet, maxQueued)}
				r.delay.Store(int64(delay))
				start, data := time.Now(), make([]byte, headerLen+size)
				for range c.sent {
					r.enqueue(packet{data: data})
				}
				close(r.queue)
				if err := r.write(t.Context()); err != nil {
					t.Fatal(err)
				}
				info, err := device.Stat()
				if err != nil {
					t.Fatal(err)
				}
				if got, took := int(info.Size())/len(data), time.Since(start); got != c.accepted || took != c.took {
					t.Errorf("%d packets arrived in %s, want %d in %s", got, took, c.accepted, c.took)
				}
			})
		})
	}
}
