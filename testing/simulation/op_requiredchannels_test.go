//go:build full

package simulation

import (
	"context"
	"fmt"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
)

func init() {
	register(operation{"require a channel", 1, with((*sim).requireChannel, version.intact, func(v version) bool { return !v.unproven })})
}

// requireChannel releases a version on a new channel, which must refuse it until the channel that it requires has it.
func (s *sim) requireChannel(v version) {
	if len(s.deleteLocks(s.galleryOf(v).id())) > 0 {
		return
	}
	set := func(name, required string, refused refusals) {
		s.write(request{by: v.owner.user, what: fmt.Sprintf("set %s to %s", name, v), refused: refused,
			do: func(ctx context.Context, c *session) error {
				_, err := c.SetChannel(ctx, v.gallery, v.image, name,
					v1.ChannelRequest{Version: v.name, RequiredChannel: &required}, client.Precondition{})
				return err
			}})
	}
	set("second", "first", refusals{gallery.ErrConflict})
	set("first", "", nil)
	set("second", "first", nil)
	for _, name := range []string{"first", "second"} {
		s.write(request{by: v.owner.user, what: "delete the channel " + name, repeated: gallery.ErrNotFound,
			do: func(ctx context.Context, c *session) error {
				return c.DeleteChannel(ctx, v.gallery, v.image, name, client.Precondition{})
			}})
	}
}
