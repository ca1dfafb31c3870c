package simulation

import (
	"errors"
	"testing"
	"time"

	"loggia/api/client"
	"loggia/gallery"
)

func TestRegionThatRespondsIsNotLost(t *testing.T) {
	withRelease(t, threeVoters, func(c *cluster, e *entry) {
		c.asUserIn("b", func(cl *client.Client) {
			remove := func() error {
				_, err := cl.RemoveRegion(c.t.Context(), "c", true)
				return err
			}
			if err := remove(); !errors.Is(err, gallery.ErrInUse) {
				c.t.Fatalf("the removal of a running region: %v", err)
			}
			c.checkServes(c.nodes[2], e)

			c.powerOff(c.nodes[2])
			c.await(20*time.Second, "remove the lost region", remove)
		})
		c.checkServes(c.nodes[1], e)
	})
}
