package simulation

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	v1 "loggia/api/v1"
)

// killAfterRecord kills a node a while after its store has got another version record, which precedes the commit.
func (c *cluster) killAfterRecord(m *machine, delay time.Duration, before int) {
	for began := time.Now(); c.countRecords(m.region) == before; <-time.After(5 * time.Millisecond) {
		if time.Since(began) > time.Minute {
			c.t.Fatalf("region %s wrote no version record", m.region)
		}
	}
	<-time.After(delay)
	c.kill(m)
}

func (c *cluster) countRecords(region string) (n int) {
	for key := range c.objectsIn(region, "") {
		if strings.Contains(key, "/v/") {
			n++
		}
	}
	return n
}

// The segments of a very large disk need several commands, and its node dies between them.
func TestCommitInSeveralSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := foundWith(t, 1, func(m *machine, _ *region) { m.splitCommits = true }, "a1", "b1", "c1")
		c.prepare()
		cl := c.client("a")
		defer cl.Close()
		victim, published := c.nodes[1], &book{}
		serial := 0
		interrupt := func(ctx context.Context, delay time.Duration, whileDead func(upload string), targets ...string) {
			serial++
			e, upload, records := smallEntry(serial, targets...), uuid.NewString(), c.countRecords("b")
			ended := make(chan error, 1)
			go func() { ended <- c.publishAs(ctx, upload, e, func(string) {}) }()
			c.killAfterRecord(victim, delay, records)
			whileDead(upload)
			c.start(victim)
			c.ready(victim)
			if err := <-ended; err == nil {
				published.add(e)
				c.awaitReplica(5*time.Minute, e, "b", "Completed", "")
			} else if ctx.Err() == nil {
				t.Fatalf("publish of %s: %v", e.name, err)
			}
		}

		// A command takes 2 round trips, so one of these delays ends between the first and the second.
		for _, delay := range []time.Duration{distance, 2 * distance, 3 * distance} {
			interrupt(t.Context(), delay, func(string) {}, "b")
			interrupt(t.Context(), delay, func(string) {}, "a", "b")
			ctx, cancel := context.WithCancel(t.Context())
			interrupt(ctx, delay, func(upload string) {
				cancel()
				<-time.After(time.Second)
				_ = cl.AbandonUpload(t.Context(), upload) // it may be complete
			}, "b")
		}

		// No deletion explains the packs of an abandoned upload that the index already lists.
		asked, err := cl.Collect(t.Context(), v1.CollectRequest{Region: "b", Accept: true})
		c.require(err)
		if last := c.awaitCollection(cl, "b", asked); last.State == "Stopped" || last.Unexplained == 0 {
			t.Errorf("the collection: %+v", last)
		}
		<-time.After(6 * time.Minute) // the grace period
		c.checkAcknowledged(published)
	})
}
