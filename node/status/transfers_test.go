package status

import (
	"testing"
	"testing/synctest"
	"time"

	"loggia/internal/steady"
	"loggia/node/nodetest"
)

func TestRateAndETA(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := NewRegistry(steady.System{})
		tr := r.Begin(Key{"d", 1})
		for i := int64(1); i <= 60; i++ {
			time.Sleep(time.Second) // virtual
			tr.Set(Report{Total: 1 << 30, Sent: i << 20, Source: "east"})
		}
		d := tr.Detail()
		if d.Rate < 0.99*(1<<20) || d.Rate > 1.01*(1<<20) {
			t.Fatalf("rate %.0f, want about 1 MiB/s", d.Rate)
		}
		eta, ok := d.ETA()
		if want := 964 * time.Second; !ok || (eta-want).Abs() > 15*time.Second {
			t.Fatalf("ETA %v, want about %v", eta, want)
		}
		tr.Set(Report{Total: 1, Sent: 5})
		if d := tr.Detail(); d.Sent != 60<<20 || d.Total != 1<<30 || d.Source != "east" {
			t.Fatalf("went backwards: %+v", d)
		}
	})
}

func TestWatchersSeeBeginAndEnd(t *testing.T) {
	r := NewRegistry(steady.System{})
	_, moved := r.All()
	tr := r.Begin(Key{"d", 1})
	<-moved
	other := r.Begin(Key{"d", 1})
	tr.End() // replaced: must not remove the new one
	all, moved := r.All()
	if len(all) != 1 {
		t.Fatalf("%d transfers, want the replacement", len(all))
	}
	other.End()
	<-moved
	if all, _ := r.All(); len(all) != 0 {
		t.Fatalf("%d transfers after the end", len(all))
	}
}

// The rate of a stalled transfer starts to fall at once and reaches zero.
func TestStalledRateFallsToZero(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := NewRegistry(steady.System{})
		tr := r.Begin(Key{"d", 1})
		for i := int64(1); i <= 30; i++ {
			time.Sleep(time.Second)
			tr.Set(Report{Total: 1 << 30, Sent: i << 20, Sources: []Source{{Name: "east", Bytes: i << 20}, {Name: "west", Bytes: 7}}})
		}
		time.Sleep(10 * time.Second)
		if d := tr.Detail(); d.Rate > 0.45*(1<<20) || d.Rate < 0.2*(1<<20) || d.Sources[0].Rate > 0.45*(1<<20) || d.At.Sub(d.Moved) != 10*time.Second {
			t.Errorf("after 10 s of silence: %+v", d)
		}
		// A report without new bytes does not keep the rate up.
		tr.Set(Report{Total: 1 << 30, Sent: 30 << 20})
		time.Sleep(31 * time.Second)
		d := tr.Detail()
		if _, ok := d.ETA(); d.Rate != 0 || ok {
			t.Errorf("after 41 s of silence: %+v", d)
		}
	})
}

// Sources in one region share its name, but each has its own rate.
func TestSourcesOfOneName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := NewRegistry(steady.System{}).Begin(Key{"d", 1})
		for i := int64(1); i <= 60; i++ {
			time.Sleep(time.Second)
			tr.Set(Report{Total: 1 << 30, Sent: 4 * i << 20, Sources: []Source{{Name: "east", Bytes: i << 20}, {Name: "east", Bytes: 3 * i << 20}}})
		}
		for i, want := range []float64{1 << 20, 3 << 20} {
			if got := tr.Detail().Sources[i].Rate; got < 0.99*want || got > 1.01*want {
				t.Errorf("source %d: rate %.0f, want %.0f", i, got, want)
			}
		}
	})
}

// Rates stay plausible and non-negative when the clock jumps.
func TestClockThatJumps(t *testing.T) {
	now := time.Unix(1e9, 0)
	r := NewRegistry(nodetest.Clock(func() time.Time { return now }))
	tr := r.Begin(Key{"d", 1})
	sent := int64(0)
	for _, step := range []time.Duration{time.Second, -time.Hour, time.Second, time.Second, 24 * time.Hour, time.Second} {
		now = now.Add(step)
		sent += 1 << 20
		tr.Set(Report{Total: 1 << 30, Sent: sent})
		if d := tr.Detail(); d.Rate < 0 || d.Rate > 3<<20 {
			t.Errorf("a step of %s: rate %.0f", step, d.Rate)
		}
	}
}

// Four requests share 100 kB/s, so their frames of 1 MB complete together every 40 s.
func TestThrottledTransferIsSteady(t *testing.T) {
	const rate, burst, total = 100_000, 4_000_000, 100_000_000
	now := time.Unix(1e9, 0)
	tr := NewRegistry(nodetest.Clock(func() time.Time { return now })).Begin(Key{"d", 1})
	tr.Set(Report{Total: total, Sources: []Source{{Name: "west", InFlight: 4}}})
	for received := int64(rate); received < total/2; received += rate {
		now = now.Add(time.Second)
		tr.Received(rate)
		if received%burst == 0 {
			tr.Set(Report{Total: total, Sent: received, Sources: []Source{{Name: "west", Bytes: received, InFlight: 4}}})
		}
		d := tr.Detail()
		eta, _ := d.ETA()
		want := time.Duration((total-received)/rate) * time.Second
		if (eta-want).Abs() > want/10 || d.At.Sub(d.Moved) > sourceStallTime || d.Sources[0].Rate < saturation*rate {
			t.Fatalf("after %d bytes: ETA %v, want about %v: %+v", received, eta, want, d)
		}
	}
}

// The manifest and the pause after it must not give an ETA of days for a copy of 25 s.
func TestNoETABeforeARate(t *testing.T) {
	const rate, total = 320 << 10, 25 * 320 << 10
	for _, manifest := range []int{300, 90 << 10} {
		for _, pause := range []time.Duration{300 * time.Millisecond, 8 * time.Second} {
			now := time.Unix(1e9, 0)
			tr := NewRegistry(nodetest.Clock(func() time.Time { return now })).Begin(Key{"d", 1})
			now = now.Add(300 * time.Millisecond)
			tr.Received(manifest)
			now = now.Add(pause)
			tr.Set(Report{Total: total})
			for i := range 30 {
				if eta, ok := tr.Detail().ETA(); i == 0 && ok || i > 15 && !ok || eta > 3*25*time.Second {
					t.Fatalf("a manifest of %d bytes, a pause of %v, read %d: ETA %v, %v", manifest, pause, i, eta, ok)
				}
				tr.Received(rate / 10)
				now = now.Add(100 * time.Millisecond)
			}
		}
	}
}
