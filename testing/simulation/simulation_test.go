//go:build full

package simulation

import (
	"context"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"testing"
	"time"

	"loggia/testing/harness/bubble"
	"loggia/testing/harness/seeded"
)

// TestWholeSystem has users publish, delete and pull in three regions during a series of faults. LOGGIA_TROUBLES sets
// their number. At the end, every acknowledged version must be in all its target regions, and no store may have missing
// or corrupt data. The seed fixes the choices but not the goroutine schedule, so a failure can take a few runs to
// repeat.
func TestWholeSystem(t *testing.T) {
	seed, troubles := seeded.Seed(t), 5
	if n, err := strconv.Atoi(os.Getenv("LOGGIA_TROUBLES")); err == nil {
		troubles = n
	}
	t.Logf("LOGGIA_TROUBLES=%d", troubles)
	bubble.Test(t, func(t *testing.T) {
		c := found(t, seed, nodes...)
		c.prepare()
		b := &book{}
		ctx, cancel := context.WithCancel(t.Context())
		var people []*person
		var work sync.WaitGroup
		for i, region := range regions {
			p := &person{c: c, region: region, r: rand.New(rand.NewPCG(seed, uint64(i))), book: b}
			people = append(people, p)
			work.Go(func() { p.work(ctx) })
		}
		c.injectFaults(rand.New(rand.NewPCG(seed, 99)), troubles)
		cancel()
		work.Wait()
		c.note("calm; %d versions of %d are kept", len(b.kept()), len(b.versions))
		c.open(people)
		c.checkAcknowledged(b)
		<-time.After(time.Hour) // lets garbage collection run
		c.checkAcknowledged(b)
	})
}
