package replicate

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// What a canceled Peek has learned spares the run its timeouts, for the trees and for the data.
func TestSilentSourceRanksLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, speeds := smallFixture(t, 1<<20), NewSpeeds()
		healthy := newRegionSource("b", w.from, w.to)
		silent := failing(newRegionSource("a", w.from, w.to), func(ctx context.Context, _ int) error {
			<-ctx.Done()
			return ctx.Err()
		})
		o := optionsFor(t, w.to, w.v1, &progressChecker{t: t}, silent, healthy)
		o.Speeds = speeds
		ctx, cancel := context.WithTimeout(t.Context(), minSilence)
		defer cancel()
		if _, err := Peek(ctx, o); err == nil {
			t.Fatal("the silent source was not the first choice")
		}

		list := (&sourceSet{speeds: speeds, clock: clockAt{new(time.Now())}}).refresh([]Source{silent, healthy})
		if rank(list); list[0].Name() != "b" {
			t.Error("the silent source would get the first piece")
		}

		began := time.Now()
		_, err := runAndCheck(t, w, func(o *Options) { o.Speeds = speeds }, silent, healthy)
		if took := time.Since(began); err != nil || took >= unmeasuredTimeout {
			t.Errorf("after %v of virtual time: %v", took, err)
		}
	})
}
