package buffer

import (
	"testing"
	"testing/synctest"
	"time"

	"loggia/internal/admission"
	"loggia/internal/budget"
)

func TestExtraBuffersLeaveHalfThePoolAndObeyTheSpare(t *testing.T) {
	const size = 64 << 10
	spare := NewSpare(3 * size)
	p, other := spare.NewPool(4*size), spare.NewPool(size)
	var held []*Buffer
	for b := p.TryExtra(size); b != nil; b = p.TryExtra(size) {
		held = append(held, b)
	}
	if len(held) != 5 || p.Lent() != 2*size || spare.Held() != 3*size {
		t.Fatalf("%d buffers, %d bytes of the pool and %d spare ones", len(held), p.Lent(), spare.Held())
	}
	if other.TryExtra(size) != nil {
		t.Error("a second pool exceeded the spare memory")
	}
	ordinary, err := other.Get(WithExtra(t.Context()), size)
	if err != nil || other.Lent() != size {
		t.Fatalf("Get without spare memory: %v, with %d bytes of the pool", err, other.Lent())
	}
	defer ordinary.Release()
	for _, b := range held {
		b.Release()
	}
	extra, err := other.Get(WithExtra(t.Context()), size) // the pool itself is exhausted
	if err != nil {
		t.Fatal(err)
	}
	extra.Release()
	spare.SetBudget(0)
	if other.TryExtra(size) != nil || spare.Held() != 0 {
		t.Errorf("%d spare bytes remain without a budget", spare.Held())
	}
}

func TestStalledClientsDoNotKeepOthersFromMemory(t *testing.T) {
	const size = 64 << 10
	for name, c := range map[string]struct {
		spare  int64
		tenant string
		extra  bool
		within time.Duration
	}{
		"spare memory":                  {size, "a", false, time.Second},
		"another tenant":                {0, "b", false, 0},
		"extra requests are evicted":    {0, "a", true, 3 * time.Second},
		"others wait for their timeout": {0, "a", false, admission.StallTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := NewSpare(c.spare).NewClientPool(18 * size)
			for {
				var held *Buffer
				client := &admission.Client{Extra: c.extra, Evict: func() { go held.Release() }}
				if held = p.TryFor(admission.WithClient(t.Context(), admission.Owner{Tenant: "a"}, client), size); held == nil {
					break
				}
				client.MarkIdle(time.Now())
			}

			began := time.Now()
			_, err := p.Get(admission.WithClient(t.Context(), admission.Owner{Tenant: c.tenant}, nil), size)
			if took := time.Since(began); err != nil || took > c.within {
				t.Errorf("%s: a buffer after %v, want at most %v: %v", name, took, c.within, err)
			}
		})
	}
}

func TestSpareOfAShareIsPaidFor(t *testing.T) {
	const size = 1 << 20
	share, err := budget.New(budget.Limits{Memory: 8 * size, Cores: 1}).Join(t.Context(), size)
	if err != nil {
		t.Fatal(err)
	}
	p := SpareOf(share).NewPool(size)
	var held []*Buffer
	for b := p.TryExtra(size); b != nil; b = p.TryExtra(size) {
		held = append(held, b)
	}
	if len(held) != 6 || share.Held() != 7*size {
		t.Errorf("%d extra buffers, and a share of %d bytes", len(held), share.Held())
	}
	for _, b := range held {
		b.Release()
	}
	if share.Held() != size {
		t.Errorf("a share of %d bytes without extra buffers", share.Held())
	}
}
