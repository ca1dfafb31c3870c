// Package seeded makes random tests repeatable. Each test logs its seed, and LOGGIA_SEED overrides it.
//
// LOGGIA_SUITE_SEED, which make test sets, fixes the seeds of a whole run. Unlike LOGGIA_SEED, it gives each test and each
// call another seed, so that two random disks still differ. Without either variable, every seed is new.
package seeded

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
)

// Seed returns the test's seed.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed := rand.Uint64()
	if suite := os.Getenv("LOGGIA_SUITE_SEED"); suite != "" {
		seed = derive(t, suite)
	}
	if s := os.Getenv("LOGGIA_SEED"); s != "" {
		var err error
		if seed, err = strconv.ParseUint(s, 10, 64); err != nil {
			t.Fatalf("LOGGIA_SEED: %v", err)
		}
	}
	t.Logf("LOGGIA_SEED=%d", seed)
	return seed
}

// calls has an *atomic.Uint64 for each running test that has drawn a seed.
var calls sync.Map

// derive hashes the suite's seed, the test's name and the number of the call.
func derive(t testing.TB, suite string) uint64 {
	count, known := calls.LoadOrStore(t, new(atomic.Uint64))
	if !known {
		t.Cleanup(func() { calls.Delete(t) })
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %s %d", suite, t.Name(), count.(*atomic.Uint64).Add(1)))
	return binary.LittleEndian.Uint64(sum[:])
}

// Rand returns a random number generator with the test's seed.
func Rand(t testing.TB) *rand.Rand {
	t.Helper()
	return rand.New(rand.NewPCG(Seed(t), 1))
}
