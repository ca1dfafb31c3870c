package memlimit

import (
	"math"
	"testing"
)

func TestServerLimits(t *testing.T) {
	for name, test := range map[string]struct {
		explicit                        bool
		hosts                           int
		cgroup, needs, limit, effective int64 // MiB
	}{
		"transfers alone":         {false, 0, 9000, 150, 208, 208},
		"many hosts":              {false, 10_000, 9000, 150, 422, 422},
		"a large state":           {false, 0, 9000, 600, 208, 600},
		"within the cgroup":       {false, 10_000, 500, 600, 400, 400},
		"never below the default": {false, 10_000, 256, 150, 208, 208},
		"explicit":                {true, 10_000, 9000, 150, 208, 208},
		"explicit and too low":    {true, 10_000, 500, 450, 208, 450},
	} {
		limit, effective := Server{Base: 208 << 20, Explicit: test.explicit, Cgroup: test.cgroup << 20}.Limits(test.hosts, test.needs<<20)
		if limit>>20 != test.limit || effective>>20 != test.effective {
			t.Errorf("%s: got %d and %d MiB, want %+v", name, limit>>20, effective>>20, test)
		}
	}
}

func TestSpareBuffersObeyTheLimit(t *testing.T) {
	byDefault := Server{Base: 208 << 20, Cgroup: math.MaxInt64, Most: 1 << 30}
	if limit, _ := byDefault.WithSpare(byDefault.Spare(0)).Limits(0, 0); limit > 1<<30 || limit < byDefault.Base+byDefault.Spare(0) {
		t.Errorf("a limit of %d bytes with %d spare ones", limit, byDefault.Spare(0))
	}
	if limit, _ := byDefault.WithSpare(8<<20).Limits(0, 0); limit != 224<<20 {
		t.Errorf("one spare pack raises the limit to %d MiB, want 224", limit>>20)
	}
	chosen := Server{Base: 512 << 20, Explicit: true, Most: 512 << 20}
	if limit, _ := chosen.WithSpare(1<<20).Limits(0, 0); limit != chosen.Base || chosen.Spare(0) != 192<<20 {
		t.Errorf("a limit of %d bytes with %d spare ones, want 512 and 192 MiB", limit, chosen.Spare(0))
	}
	if got := chosen.Spare(12_000); got != 0 {
		t.Errorf("%d spare bytes although the hosts need the memory", got)
	}
}

func TestDefaultLimitFitsIntoTheCgroup(t *testing.T) {
	for cgroup, want := range map[int64]int64{1024: 208, 256: 208, 200: 152, 64: 32} {
		if got := WithinCgroup(208<<20, cgroup<<20) >> 20; got != want {
			t.Errorf("a limit of %d MiB in a cgroup of %d, want %d", got, cgroup, want)
		}
	}
}
