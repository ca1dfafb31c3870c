//go:build full

package simulation

import (
	"context"
	"fmt"
	"time"

	v1 "loggia/api/v1"
)

func init() {
	register(
		operation{"record a boot", 3, with((*sim).recordBoot, version.intact)},
		operation{"read a boot hint", 3, with(func(s *sim, h hinted) { h.check(s) })},
	)
}

// hinted is a boot hint, which lasts through soft delete, but not beyond the version that it was recorded for.
type hinted struct {
	versionID, order string
	published        time.Time
}

func (h hinted) check(s *sim) {
	v, ok := s.model[h.versionID].(version)
	if !ok || !v.live() {
		return
	}
	s.awaitCalm()
	s.eventually(documented, v.owner.user, s.nodeIn(), "read the hint of "+v.String(), func(ctx context.Context, c *session) error {
		got, err := c.Version(ctx, v.gallery, v.image, v.name, "")
		if err != nil {
			return err
		}
		hints, err := c.BootHints(ctx, v.gallery, v.image, v.name)
		if err != nil {
			return err
		}
		found, want := "", ""
		for _, hint := range hints.Value {
			found += string(hint.Order)
		}
		if got.Published.Equal(h.published) {
			want = h.order
		}
		if found != want {
			return fmt.Errorf("the hint is %q, want %q", found, want)
		}
		return nil
	})
}

func (s *sim) recordBoot(v version) {
	h := hinted{versionID: v.id, order: time.Now().String()}
	if s.write(request{by: v.owner.user, what: "record a boot of " + v.String(), refused: s.writeLocks(v.id),
		do: func(ctx context.Context, c *session) error {
			got, err := c.Version(ctx, v.gallery, v.image, v.name, "")
			if err != nil {
				return err
			}
			h.published = got.Published
			return c.SaveBootHint(ctx, v.gallery, v.image, v.name,
				v1.BootHint{LUN: got.Disks[0].LUN, Root: got.Disks[0].Root, Order: []byte(h.order)})
		}}) {
		s.model["boot hint of "+v.id] = h
		h.check(s)
	}
}
