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

// TestWholeSystem lets people publish, delete and pull in three regions while one thing after the other goes wrong (LOGGIA_TROUBLES: so many). In the end what was acknowledged is there, in every region that it was
// meant for, and nothing is lost or damaged in any store. The seed decides what is done when; in one moment the scheduler has a word, too, so a failure may need some runs to come again.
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
		c.trouble(rand.New(rand.NewPCG(seed, 99)), troubles)
		cancel()
		work.Wait()
		c.note("calm; %d versions of %d are kept", len(b.kept()), len(b.versions))
		c.open(people)
		c.sound(b)
		<-time.After(time.Hour) // what was garbage is collected
		c.sound(b)
	})
}
