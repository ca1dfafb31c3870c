//go:build full

package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/testing/harness/seeded"
	"loggia/testing/harness/simnet"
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
	synctest.Test(t, func(t *testing.T) {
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

// TestNoFalseAlarms has users work for 12 minutes in a cluster without faults. LOGGIA_SEEDS sets the number of seeds.
func TestNoFalseAlarms(t *testing.T) {
	first := seeded.Seed(t)
	for seed := first; seed < first+uint64(setting(t, "LOGGIA_SEEDS", 1)); seed++ {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, b := found(t, seed, nodes...), &book{}
				c.prepare()
				ctx, cancel := context.WithTimeout(t.Context(), 12*time.Minute)
				defer cancel()
				var work sync.WaitGroup
				for i, region := range regions {
					p := &person{c: c, region: region, r: rand.New(rand.NewPCG(seed, uint64(i))), book: b}
					work.Go(func() { p.work(ctx) })
				}
				work.Wait()
				if len(b.versions) == 0 {
					t.Error("nothing was published")
				}
				c.checkNoAlarms()
			})
		})
	}
}

// The link has a round trip of 200 ms and 2 Mbit/s, and the backlog takes more than a minute.
func TestGrayCatchingUpIsNoProblem(t *testing.T) {
	inThreeRegions(t, func(c *cluster, cl *client.Client) {
		m, slow := c.nodes[1], simnet.Shape{Rate: 250_000, Delay: 80 * time.Millisecond}
		c.stop(m)
		for range 1600 {
			c.require(c.largeWrite(cl))
		}
		c.shapeLinks(m, slow, slow)
		c.start(m)
		began, local := time.Now(), c.client("b")
		defer local.Close()
		c.await(3*time.Minute, "catching up", func() error {
			status, err := local.QueryStatus(c.t.Context(), v1.StatusQuery{Versions: v1.VersionsNone})
			if status.Applied < 1600 {
				return fmt.Errorf("index %d, %v", status.Applied, err)
			}
			return nil
		})
		if took := time.Since(began); took < 70*time.Second {
			c.t.Errorf("catching up took only %v", took)
		}
		c.checkNoAlarms("kind=gossip subject="+m.conf.Advertise, "code=quorum-at-risk", "kind=store subject=b/main") // m was stopped
	})
}
