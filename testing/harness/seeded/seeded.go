// Package seeded makes random tests repeatable. Each test logs its seed, and LOGGIA_SEED overrides it.
package seeded

import (
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

// Seed returns the test's seed.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed := rand.Uint64()
	if s := os.Getenv("LOGGIA_SEED"); s != "" {
		var err error
		if seed, err = strconv.ParseUint(s, 10, 64); err != nil {
			t.Fatalf("LOGGIA_SEED: %v", err)
		}
	}
	t.Logf("LOGGIA_SEED=%d", seed)
	return seed
}

// Rand returns a random number generator with the test's seed.
func Rand(t testing.TB) *rand.Rand {
	t.Helper()
	return rand.New(rand.NewPCG(Seed(t), 1))
}
