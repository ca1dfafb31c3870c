//go:build full

package simulation

import (
	"context"
	"slices"
	"time"

	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/retarget"
)

func init() { register(operation{"fill a paused region", 1, with((*sim).fillPausedRegion)}) }

// fillPausedRegion adds a region to the newest version of an image, as its tenant, while the operator has paused it.
func (s *sim) fillPausedRegion(g galleryState) {
	v := s.newVersion(g, "os", pick(s, s.regionNames()), s.newData())
	s.publishVersion(v)
	v, published := s.model[v.id].(version)
	region := pick(s, s.regionNames())
	if !published || !v.live() || slices.Contains(v.regions, region) {
		return
	}
	s.must(s.operator, "pause "+region, func(ctx context.Context, c *session) error {
		_, err := c.PauseRegion(ctx, region)
		return err
	})
	added := s.write(request{by: v.owner.user, what: "add " + region + " to " + v.String(), refused: s.writeLocks(v.id),
		do: func(ctx context.Context, c *session) error {
			plan, err := retarget.Read(ctx, c.Client, retarget.Request{Gallery: v.gallery, Image: v.image, Target: v1.TargetRegion{Name: region}})
			if err != nil {
				return err
			}
			plan.Versions = slices.DeleteFunc(plan.Versions, func(c *retarget.Change) bool { return c.Version.Name != v.name })
			if len(plan.Versions) == 0 {
				return context.DeadlineExceeded // a partitioned node does not list it yet
			}
			if err := plan.Apply(ctx, func(int) {}); err != nil {
				return err
			}
			return plan.Err()
		}})
	<-time.After(10 * time.Second)
	s.must(s.operator, "resume "+region, func(ctx context.Context, c *session) error {
		_, err := c.ResumeRegion(ctx, region)
		return err
	})
	if added {
		v.regions = append(slices.Clone(v.regions), region)
		s.model[v.id] = v
		s.audit()
	}
}
