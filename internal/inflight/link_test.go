package inflight

import (
	"testing"
	"testing/synctest"
	"time"
)

const (
	requestSize = 8 << 20
	pieceSize   = 512 << 10
	ms          = time.Millisecond
)

func TestFailuresInFlightTogetherCountOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &Path{}
		var open []*Request
		for range 8 {
			open = append(open, l.Begin())
		}
		time.Sleep(time.Minute)
		for _, r := range open {
			r.TimedOut()
			r.End()
		}
		if requests, bytes := l.Requests(16), l.RequestBytes(requestSize); requests != 4 || bytes != requestSize/2 {
			t.Errorf("%d requests of %d bytes after 8 timeouts at once, want half of each", requests, bytes)
		}

		time.Sleep(overloadTTL)
		r := l.Begin()
		r.Add(requestSize)
		r.End()
		if requests, bytes := l.Requests(16), l.RequestBytes(requestSize); requests != 16 || bytes != requestSize {
			t.Errorf("%d requests of %d bytes long after the timeouts", requests, bytes)
		}
	})
}

type busyCPU struct{}

func (busyCPU) Watch() func() float64 { return func() float64 { return 0 } }

func TestBusyMachineDoesNotMakeAStoreDistant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewPath(Options{CPU: busyCPU{}})
		l.RecordLatency(ms)
		for range 600 {
			r := l.Begin()
			time.Sleep(100 * ms)
			l.RecordLatency(100 * ms)
			r.Add(requestSize)
			r.End()
		}
		if l.Distant() || l.Requests(Usual) != Usual {
			t.Errorf("latency of %s and %d requests", l.Latency(), l.Requests(Usual))
		}
	})
}

// Queueing on a saturated link does not raise the latency. A lasting increase does in the end.
func TestQueueingDoesNotRaiseTheLatency(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &Path{}
		l.RecordLatency(20 * ms)
		for range quietRequests + 1 {
			defer l.Begin().End()
		}
		for range 100 {
			time.Sleep(time.Second)
			l.RecordLatency(200 * ms)
		}
		if got := l.Latency(); got != 20*ms {
			t.Errorf("latency of %s after queued responses, want 20 ms", got)
		}
		time.Sleep(queuedTTL)
		l.RecordLatency(50 * ms)
		if got := l.Latency(); got != 50*ms {
			t.Errorf("latency of %s, want 50 ms", got)
		}
	})
}

func TestWorkOfANodeIsNoLatency(t *testing.T) {
	for firstData, want := range map[time.Duration]time.Duration{50 * ms: ms, 260 * ms: 200 * ms} {
		l := &Path{}
		l.RecordLatency(ms)
		for range latencySamples {
			l.RecordFirstData(firstData, pieceSize)
		}
		if got := l.Latency(); got != want {
			t.Errorf("first data after %s: latency of %s, want %s", firstData, got, want)
		}
	}
}

func TestTransferOfTheFirstDataIsNoLatency(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &Path{}
		l.RecordLatency(ms)
		r := l.Begin()
		time.Sleep(4 * time.Second)
		r.Add(requestSize)
		r.End()
		for range latencySamples {
			l.RecordFirstData(260*ms, pieceSize)
		}
		if got := l.Latency(); got != ms {
			t.Errorf("latency of %s on a near link that is limited to 2 MiB/s, want 1 ms", got)
		}
	})
}

func TestNearNodeDoesNotHideADistantStore(t *testing.T) {
	for name, record := range map[string]func(*Path){
		"through the node": func(l *Path) { l.RecordFirstData(260*ms, pieceSize) },
		"direct":           func(l *Path) { l.RecordDirectData(200 * ms) },
	} {
		l := &Path{}
		l.RecordLatency(ms)
		record(l)
		if got := l.Latency(); got != 200*ms {
			t.Errorf("%s: latency of %s after the first data, want 200 ms", name, got)
		}
	}
}

func TestOneSlowResponseDoesNotMakeANodeDistant(t *testing.T) {
	l := &Path{}
	l.RecordLatency(ms)
	l.RecordLatency(30 * ms)
	l.RecordFirstData(50*ms, pieceSize)
	if l.Distant() {
		t.Errorf("latency of %s, want 1 ms", l.Latency())
	}
}
