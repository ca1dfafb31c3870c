package simulation

import (
	"errors"
	"slices"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
)

// Each region is named by one letter. The middle one has two nodes that share a store.
var regions, nodes = []string{"a", "b", "c"}, []string{"a1", "b1", "b2", "c1"}

// prepare creates the resources that the users publish into.
func (c *cluster) prepare() {
	c.t.Helper()
	cl := c.client("a")
	defer cl.Close()
	if _, err := cl.PutGallery(c.t.Context(), v1.Gallery{Name: "g", Location: "a"}, client.Precondition{}); err != nil {
		c.t.Fatal(err)
	}
	image := v1.Image{Gallery: "g", Name: "i", OSType: "Linux", OSState: "Generalized", HyperVGeneration: "V2", Architecture: "x64", Publisher: "p", Offer: "o", SKU: "s"}
	if _, err := cl.PutImage(c.t.Context(), image, client.Precondition{}); err != nil {
		c.t.Fatal(err)
	}
}

// open has every user publish once more, to check that the cluster works after the faults.
func (c *cluster) open(people []*person) {
	for _, m := range c.nodes {
		c.ready(m)
	}
	for _, p := range people {
		cl := c.client(p.region)
		if err := c.within(10*time.Minute, func() error { return p.publish(c.t.Context(), cl) }); err != nil {
			c.t.Errorf("publish in %s: %v", p.region, err)
		}
		cl.Close()
	}
}

// checkAcknowledged verifies the cluster against the acknowledged writes.
func (c *cluster) checkAcknowledged(b *book) {
	for _, e := range b.gone() {
		cl := c.client(e.targets[0])
		if _, err := cl.Version(c.t.Context(), "g", "i", e.name, ""); !errors.Is(err, gallery.ErrNotFound) {
			c.t.Errorf("%s was deleted, and now: %v", e.name, err)
		}
		cl.Close()
	}
	for _, e := range b.kept() {
		if slices.Contains(c.lost, e.name) {
			continue
		}
		for _, region := range e.targets {
			cl := c.client(region)
			if err := c.within(30*time.Minute, func() error { return c.same(c.t.Context(), cl, e) }); err != nil {
				st, _ := cl.VersionStatus(c.t.Context(), "g", "i", e.name)
				c.t.Errorf("%s in %s: %v\n%+v", e.name, region, err, st)
			}
			cl.Close()
		}
	}
	for _, name := range regions {
		cl := c.client(name)
		err := cl.Check(c.t.Context(), name, v1.CheckRequest{}, func(e v1.CheckEvent) error {
			if e.Finding != nil && e.Finding.Bad() {
				c.t.Errorf("region %s: %+v", name, *e.Finding)
			}
			return nil
		})
		if err != nil {
			c.t.Errorf("check of %s: %v", name, err)
		}
		cl.Close()
	}
}
