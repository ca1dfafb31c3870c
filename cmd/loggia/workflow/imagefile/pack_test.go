package imagefile

import (
	"testing"
	"testing/synctest"

	"loggia/internal/budget"
)

func TestPackWorkersFollowTheBudget(t *testing.T) {
	for want, limits := range map[int]budget.Limits{
		1: {Cores: 1, Memory: 1 << 30}, 64: {Cores: 64, Memory: 1 << 30}, 7: {Cores: 64, Memory: 32 << 20},
	} {
		got, release := acquirePackWorkers(t.Context(), budget.New(limits))
		release()
		if got != want {
			t.Errorf("%+v: %d workers, want %d", limits, got, want)
		}
	}
}

func TestPackingDoesNotWaitForATransferThatWaitsForIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := budget.New(budget.Limits{Cores: 16, Memory: 32 << 20})
		for range 2 { // the pull itself, and the next one
			go func() { _, _ = b.Join(t.Context(), 32<<20) }()
		}
		synctest.Wait()
		got, release := acquirePackWorkers(t.Context(), b)
		release()
		if got != minPackWorkers {
			t.Errorf("%d workers", got)
		}
	})
}
