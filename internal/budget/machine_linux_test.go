package budget

import (
	"math"
	"testing"
	"time"
)

func TestIdleShare(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		cores            int
		own, idle, total time.Duration // within 1 second
		want             float64
	}{
		"idle machine":           {2, 0, 2 * s, 2 * s, 1},
		"other processes":        {2, s / 10, s / 5, 2 * s, 0.1},
		"a quota of 2 cores":     {2, 2 * s, 62 * s, 64 * s, 0},
		"1 core free of a quota": {2, s / 2, s, 64 * s, 0.5},
		"GOMAXPROCS too high":    {64, s, s, 2 * s, 0.5},
		"no /proc/stat":          {4, s, 0, 0, 0.75},
	} {
		before := cpuSample{at: time.Now()}
		after := cpuSample{at: before.at.Add(s), own: c.own, idle: c.idle, total: c.total}
		if got := idleShare(before, after, c.cores); math.Abs(got-c.want) > 0.001 {
			t.Errorf("%s: %.2f idle, want %.2f", name, got, c.want)
		}
	}
}

func TestMachineReportsItsLoad(t *testing.T) {
	if s := machineCPU().(procCPU).sample(); s.own <= 0 || s.idle > s.total {
		t.Errorf("%+v", s)
	}
	if idle, total := parseStat([]byte("cpu  1 2 3 40 5 6 7 8 9 10\ncpu0 1")); idle != 47*statTick || total != 72*statTick {
		t.Errorf("%v of %v idle", idle, total)
	}
}

func FuzzParseStat(f *testing.F) {
	f.Add([]byte("cpu  1 2 3 40 5 6 7 8 9 10\n"))
	f.Add([]byte("cpu 1 2 3 99999999999999999 5 6 7 8"))
	f.Fuzz(func(t *testing.T, text []byte) {
		if idle, total := parseStat(text); idle < 0 || idle > total {
			t.Errorf("%v of %v idle", idle, total)
		}
	})
}
