package simulation

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "loggia/api/v1"
	"loggia/node/config"
)

func TestTwoSitesAndAWitness(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stores []config.Store
		c, ctx := foundWith(t, 1, func(m *machine, _ *region) {
			if m.region == "w" {
				stores, m.conf.Stores, m.conf.Witness = m.conf.Stores, nil, true
			}
		}, "a1", "b1", "w1"), t.Context()
		c.prepare()
		cl, atWitness := c.client("b"), c.client("w")
		defer cl.Close()
		defer atWitness.Close()
		awaitSeat := func(seat string) {
			t.Helper()
			c.await(time.Minute, "w1 is no "+seat, func() error {
				s := c.statusIn("b")
				if s.Members[2].Seat != seat || s.Regions[2].Witness != (seat == "witness") || len(s.Problems) > 0 {
					return fmt.Errorf("%+v", s)
				}
				return nil
			})
		}
		refused := func(what string, err error) {
			t.Helper()
			if !strings.Contains(fmt.Sprint(err), "witness") {
				t.Errorf("%s: %v", what, err)
			}
		}
		awaitSeat("witness")
		version := c.publishTo(cl, 1, "a", "b")

		p := &person{c: c, region: "b", r: rand.New(rand.NewPCG(1, 2)), book: &book{}, serial: 5, targets: []string{"b", "w"}}
		refused("a publish to the witness", p.publish(ctx, cl))
		refused("a publish through the witness", p.publish(ctx, atWitness))
		me, err := cl.Me(ctx)
		if err != nil || len(me.Nodes) != 2 || slices.ContainsFunc(me.Nodes, func(n v1.NodeAddress) bool { return n.Region == "w" }) {
			t.Errorf("clients fail over to %+v: %v", me.Nodes, err)
		}
		spare := c.spareMachine(c.issueJoinToken(cl))
		spare.conf.Stores, spare.conf.Witness = nil, true
		refused("a witness with the token of a non-voter", c.tryStart(spare))

		for i, lost := range c.nodes[:2] {
			survivor := c.nodes[1-i]
			there := c.client(survivor.region)
			defer there.Close()
			c.kill(lost)
			c.await(time.Minute, "write without "+lost.name, func() error { return there.RemoveRetention(ctx, "g", "i") })
			c.checkServes(survivor, version)
			c.start(lost)
			c.ready(lost)
		}
		awaitSeat("witness")

		witness := c.nodes[2]
		c.stop(witness)
		witness.conf.Stores, witness.conf.Witness = stores, false
		c.start(witness)
		awaitSeat("voter")
	})
}
