//go:build full

package simulation

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
)

func init() { register(operation{"copy by disk id", 3, with((*sim).copyByDiskID, version.copyable)}) }

// copyByDiskID names a version's disk in a new version. The other tenant may not, and the source's log must show the copy.
func (s *sim) copyByDiskID(source version) {
	var found v1.Version
	s.eventually(protected, source.owner.user, s.nodeIn(), "read "+source.String(), func(ctx context.Context, c *session) (err error) {
		found, err = c.Version(ctx, source.gallery, source.image, source.name, "")
		return err
	})
	g, _ := some[galleryState](s)
	v := s.newVersion(g, "os", source.regions[0], source.data)
	body := v1.Version{Gallery: v.gallery, Image: v.image, Name: v.name, Location: v.regions[0],
		Disks: []v1.Disk{{LUN: v.lun(), Disk: found.Disks[0].Disk}}}
	for _, region := range v.regions {
		body.TargetRegions = append(body.TargetRegions, v1.TargetRegion{Name: region})
	}
	// The event may name any resource that has this disk.
	same := func(c content) bool { return bytes.Equal(c.data, source.data) }
	holders := len(all(s, func(v version) bool { return same(v.content) })) + len(all(s, func(d disk) bool { return same(d.content) }))
	refused, began := s.admission(v), time.Now()
	if g.owner != source.owner {
		refused = append(refused, gallery.ErrNotFound, gallery.ErrForbidden, gallery.ErrInvalid)
	}
	if s.write(request{by: v.owner.user, what: fmt.Sprintf("copy %s to %s in %v", source, v, v.regions), refused: refused,
		do: func(ctx context.Context, c *session) error {
			_, err := c.PutVersion(ctx, body, client.Precondition{})
			return err
		}}) {
		if s.model[v.id] = v; holders == 1 {
			s.expectEvent(reader{by: v.owner.user, what: "copy of " + source.String(), copies: true}, source.content, began)
		}
	}
}
