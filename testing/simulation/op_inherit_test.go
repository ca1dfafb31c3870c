//go:build full

package simulation

import (
	"context"
	"fmt"
	"slices"

	v1 "loggia/api/v1"
)

func init() {
	register(operation{"inherit", 1, with((*sim).inherit, func(g galleryState) bool { return g.name == "private" })})
}

// inherit publishes an encrypted version, and expects that any node plans the next one like it.
func (s *sim) inherit(g galleryState) {
	first := s.newVersion(g, "os", pick(s, s.regionNames()), s.newData())
	first.encrypted = true
	if s.publishVersion(first); s.model[first.id] == nil {
		return
	}
	next := s.name("1.0.")
	s.eventually(documented, g.owner.user, s.nodeIn(), "plan the version after "+first.String(), func(ctx context.Context, c *session) error {
		plan, err := c.PlanVersion(ctx, g.name, "os", next, v1.VersionPlanRequest{})
		if err != nil {
			return err
		}
		dropped := func(region string) bool {
			return !slices.ContainsFunc(plan.TargetRegions, func(t v1.TargetRegion) bool { return t.Name == region }) &&
				!slices.ContainsFunc(plan.Warnings, func(w v1.Warning) bool { return slices.Contains(w.Regions, region) })
		}
		if plan.EncryptionSet == "" || plan.RegionsFrom != "" && slices.ContainsFunc(first.regions, dropped) {
			return fmt.Errorf("the plan is %+v", plan)
		}
		return nil
	})
}
