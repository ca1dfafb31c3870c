//go:build full

package simulation

import (
	"context"

	v1 "loggia/api/v1"
	"loggia/transfer/pull"
)

// Clusters of even seeds replicate with deltas; see found.
func init() {
	register(operation{"publish a rebuild", 6, with((*sim).publishRebuild, version.live)})
}

// publishRebuild publishes a version that resembles another, and pulls it with that one as the seed. The other tenant
// then gets a role on the new version alone, so it must not receive deltas.
func (s *sim) publishRebuild(base version) {
	data := rebuilt(base.data)
	if half := len(data) / 2; s.oneIn(2) { // an update that leaves the old files on the disk
		copy(data[half:], data[:half])
		copy(data, base.data[:half])
	}
	v := s.newVersion(s.galleryOf(base), base.image, base.regions[0], data)
	v.regions, v.encrypted = base.regions, base.encrypted
	s.publishVersion(v)
	if s.model[v.id] == nil {
		return
	}
	s.readIf(true, s.seededPull(v, v.owner.user, base.data, true), v.content)
	if len(s.deleteLocks(v.id)) > 0 || !s.oneIn(3) {
		return
	}
	guest := s.other(v.owner).visiting(v.owner)
	var assignment v1.Assignment
	s.awaitCalm()
	s.must(v.owner.user, "let the other tenant read "+v.String(), func(ctx context.Context, c *session) (err error) {
		assignment, err = c.Assign(ctx, v1.AssignmentRequest{Principal: guest.id, Role: "Reader", Scope: v.id})
		return err
	})
	s.readIf(true, s.seededPull(v, guest, base.data, false), v.content)
	s.must(v.owner.user, "remove the role", func(ctx context.Context, c *session) error { return c.Unassign(ctx, assignment.ID) })
}

func (s *sim) seededPull(v version, by *user, seed []byte, mayReadBase bool) reader {
	return reader{by: by, what: "pull " + v.String() + " with deltas", get: func(ctx context.Context, c *session) ([]byte, error) {
		found, err := c.Version(ctx, v.gallery, v.image, v.name, "")
		if err != nil {
			return nil, err
		}
		data, p, err := pullWithSeed(ctx, c.Disk(v.gallery, v.image, v.name, v.lun()), found.Disks[0].Root, s.dir, seed, pull.DeltasAlways)
		if p.Deltas > 0 && !mayReadBase {
			s.violate(private, "%s got deltas for %s without a right to any base", by.name, v)
		}
		return data, err
	}}
}
