package fleet

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
)

func TestOffersShareBarriersAndLookups(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.publish(1)
		n := c.nodes[1]
		var requests []chan response
		for i := range 50 {
			a := c.addHost(fmt.Sprint("h", i))
			if got := a.sync(1); got.Offers != nil || n.confirms.Load() > 0 {
				t.Fatalf("an agent that wants no offers got %+v", got)
			}
			a.wantOffers = true
			requests = append(requests, a.poll(1, 45))
		}
		c.publish(2)
		for _, request := range requests {
			if got := <-request; len(got.Offers) != 1 || got.Offers[0].Version.Name != "0.0.2" || got.Position.Index == 0 {
				t.Fatalf("%+v", got)
			}
		}
		if barriers, lookups := n.confirms.Load(), n.lookups.Load(); barriers > 12 || lookups > barriers {
			t.Errorf("%d barriers and %d lookups", barriers, lookups)
		}
	})
}

func TestNoOfferFromAStaleNodeOrOutsideTheScope(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.publish(1)
		a, outsider := c.addHost("a"), c.addHost("outsider")
		a.wantOffers, outsider.wantOffers, outsider.host.Scope = true, true, []gallery.HostScope{{Gallery: "other"}}
		c.Do(&command.HostPut{Host: outsider.host})
		<-a.poll(1, 0) // so that the next two share a barrier
		inside, outside := a.poll(1, 0), outsider.poll(1, 0)
		if in, out := <-inside, <-outside; len(in.Offers) != 1 || out.Offers != nil {
			t.Errorf("inside: %+v, outside: %+v", in, out)
		}
		c.nodes[1].partitioned.Store(true)
		if got := a.sync(1); got.Offers != nil {
			t.Errorf("%+v", got)
		}
	})
}

func TestOverloadExcusesSilenceForALimitedTime(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		refused, admitted := c.addHost("refused"), c.addHost("admitted")
		refused.sync(1)
		overload := func(minutes int) {
			for range minutes {
				for range 600 {
					go c.nodes[1].o.Intake.AdmitHandshake(t.Context(), true)
				}
				admitted.sync(1)
				c.elapse(time.Minute)
			}
		}
		overload(14)
		refused.expect(true, "")
		overload(2)
		refused.expect(false, "")
	})
}

func TestPollsOutwaitAnElectionButNotAnOutage(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		c.publish(1)
		a := c.addHost("a")
		a.wantOffers = true
		a.sync(1)
		for _, gap := range []time.Duration{electionTime / 2, 2 * electionTime, electionTime / 2} {
			c.elapse(2 * deliveryInterval) // the fleet is quiet
			c.nodes[1].partitioned.Store(true)
			request := a.poll(1, 0)
			c.elapse(gap)
			c.nodes[1].partitioned.Store(false)
			if got := <-request; got.NoLeader != (gap > electionTime) {
				t.Errorf("after %v without a leader: %+v", gap, got)
			}
		}
	})
}

func TestOfferNamesAMissingVersionAndOmitsALargeOne(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		a := c.addHost("a")
		a.wantOffers = true
		if got := a.sync(1).Offers; len(got) != 1 || got[0].Follow != "g/i/latest" || got[0].Error.Code != string(gallery.ErrNotFound) {
			t.Errorf("%+v", got)
		}
		c.nodes[1].image.Description = strings.Repeat("x", maxOfferPart)
		if c.publish(1); a.sync(1).Offers != nil {
			t.Error("a large image was offered")
		}
	})
}
