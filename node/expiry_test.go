package node

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/gallery"
)

func TestExpiryResumesOnlyWithAConfirmedClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ctx := newSimulatedCluster(t), t.Context()
		hold := func() string {
			status, err := c.client.Status(ctx)
			c.must(err)
			for _, p := range status.Problems {
				if p.Check == "expiry" {
					return p.Detail
				}
			}
			return ""
		}
		for _, reason := range []string{"", strings.Repeat("x", gallery.MaxHoldDetail+1)} {
			if err := c.client.HoldExpiry(ctx, reason); !errors.Is(err, gallery.ErrInvalid) || hold() != "" {
				t.Errorf("a reason of %d bytes: %v; hold %q", len(reason), err, hold())
			}
		}
		c.must(c.client.HoldExpiry(ctx, "audit"))
		c.must(c.client.HoldExpiry(ctx, "second reason"))
		for now, want := range map[time.Time]error{
			{}:                               gallery.ErrInvalid,
			time.Now().Add(6 * time.Minute):  gallery.ErrNotAllowed,
			time.Now().Add(-6 * time.Minute): gallery.ErrNotAllowed,
		} {
			if err := c.client.ResumeExpiry(ctx, now); !errors.Is(err, want) || !strings.Contains(hold(), `"audit"`) {
				t.Errorf("resume with a clock at %v: %v, want %v; hold %q", now, err, want, hold())
			}
		}
		c.must(c.client.ResumeExpiry(ctx, time.Now().Add(4*time.Minute)))
		if got := hold(); got != "" {
			t.Errorf("still held: %s", got)
		}
		status, err := c.client.Status(ctx)
		c.must(err)
		if offset := time.Until(status.ClusterTime); offset.Abs() > time.Minute {
			t.Errorf("cluster time is %v from the leader's clock", offset)
		}
	})
}
