//go:build full

package simulation

import (
	"context"
	"fmt"

	v1 "loggia/api/v1"
	"loggia/gallery"
)

func init() {
	register(operation{"set a quota", 2, (*sim).setQuota}, operation{"remove a quota", 2, with((*sim).removeQuota)})
}

// quota limits a tenant's versions, soft-deleted ones too, in one home region.
type quota struct{ v1.Quota }

func (q quota) id() string { return "quota/" + q.Subscription + "/" + q.Region }
func (quota) check(*sim)   {} // every new version is checked against it

func (q quota) used(s *sim) int64 {
	return int64(len(all(s, func(v version) bool { return v.owner.subscription == q.Subscription && v.location == q.Region })))
}

func (s *sim) overQuota(v version) bool {
	q, ok := s.model[quota{v1.Quota{Subscription: v.owner.subscription, Region: v.location}}.id()].(quota)
	return ok && q.used(s) >= q.Limit
}

func (s *sim) setQuota() {
	t := pick(s, s.tenants)
	q := quota{v1.Quota{Name: "GalleryImageVersions", Subscription: t.subscription, Region: pick(s, s.regionNames())}}
	q.Limit = q.used(s) + int64(s.rand.IntN(2))
	s.must(s.operator, fmt.Sprintf("limit %s to %d versions in %s", t.name, q.Limit, q.Region), func(ctx context.Context, c *session) error {
		_, err := c.PutQuota(ctx, q.Quota)
		return err
	})
	s.model[q.id()] = q
	g, _ := some(s, func(g galleryState) bool { return g.owner == t })
	s.publishVersion(s.newVersion(g, "os", q.Region, s.newData()))
}

func (s *sim) removeQuota(q quota) {
	s.write(request{by: s.operator, what: "remove " + q.id(), repeated: gallery.ErrNotFound,
		do: func(ctx context.Context, c *session) error { return c.RemoveQuota(ctx, q.Quota) }})
	delete(s.model, q.id())
}
