//go:build full

package simulation

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
)

const released property = "channels serve the version that was released"

func init() {
	register(
		operation{"move a channel", 4, with((*sim).setChannel, version.intact, func(v version) bool { return !v.unproven })},
		operation{"release a new version", 6, with((*sim).releaseNewVersion)},
		operation{"roll a channel back", 4, with((*sim).rollBackChannel)},
		operation{"delete a channel", 1, with((*sim).deleteChannel)},
	)
}

func (v version) intact() bool { return v.live() && !v.lost && !v.isRevoked() }

// channel is the channel "stable" of one definition.
type channel struct {
	like     version              // any version of the definition
	releases map[string][]release // by region, newest first
}

// release is one move of a channel.
type release struct {
	version // as it was then
	serial  int
}

func channelID(v version) string { return path.Dir(path.Dir(v.id)) + "/channels/stable" }

func (c channel) String() string { return strings.TrimSuffix(c.like.String(), c.like.name) + "stable" }

// stack returns a region's releases whose version was never deleted since.
func (c channel) stack(s *sim, region string) (out []release) {
	for _, r := range c.releases[region] {
		if v, ok := s.model[r.id].(version); ok && v.deletions == r.deletions {
			out = append(out, release{v, r.serial})
		}
	}
	return out
}

// offered returns a region's stack without the revoked versions.
func (c channel) offered(s *sim, region string) []release {
	return slices.DeleteFunc(c.stack(s, region), release.isRevoked)
}

// available returns what a region can serve once replication has caught up, best first.
func (c channel) available(s *sim, region string) []release {
	return slices.DeleteFunc(c.offered(s, region), func(r release) bool { return !slices.Contains(r.regions, region) })
}

// predictable is false if a replica may be missing for good.
func (c channel) predictable(s *sim) bool {
	return !slices.ContainsFunc(s.regionNames(), func(region string) bool {
		return slices.ContainsFunc(c.stack(s, region), func(r release) bool { return r.lost })
	})
}

func first(releases []release) string {
	if len(releases) == 0 {
		return ""
	}
	return releases[0].name
}

// resolve returns the channel's version in a region, or "" if it has none there.
func (c channel) resolve(ctx context.Context, session *session, galleryName, region string) (string, error) {
	v, err := session.Version(ctx, galleryName, c.like.image, "stable", region)
	if is(err, gallery.ErrNotFound, gallery.ErrRevoked) {
		err = nil
	}
	return v.Name, err
}

func (s *sim) checkChannelOf(v version) {
	if c, ok := s.model[channelID(v)].(channel); ok {
		c.check(s)
	}
}

// check waits until each region serves what the model says, to the owner and to a consumer.
func (c channel) check(s *sim) {
	if !c.predictable(s) {
		return
	}
	readers := map[*user]string{c.like.owner.user: c.like.gallery}
	if g := s.galleryOf(c.like); g.sharedAs != "" && c.like.image == "os" {
		readers[s.other(g.owner).user] = g.sharedAs
	}
	for _, region := range s.regionNames() {
		available, m := c.available(s, region), s.nodeIn(region)
		for _, r := range available[:min(len(available), 2)] { // the rollback target too, so that a rollback is predictable
			s.read(s.ownPull(r.version), r.content, region)
		}
		for u, galleryName := range readers {
			s.eventually(released, u, m, "resolve "+c.String(), func(ctx context.Context, session *session) error {
				got, err := c.resolve(ctx, session, galleryName, region)
				if err == nil && got != first(available) {
					err = fmt.Errorf("got %q in %s, want %q", got, region, first(available))
				}
				return err
			})
		}
	}
}

// someRegions returns a random subset, or nil for all regions.
func (s *sim) someRegions(of []string) []string {
	if s.oneIn(2) {
		return nil
	}
	return []string{pick(s, of)}
}

func (s *sim) orAllRegions(regions []string) []string {
	if regions == nil {
		return s.regionNames()
	}
	return regions
}

// moved returns the channel after a move to v, and whether that changes it.
func (c channel) moved(s *sim, v version, regions []string) (next channel, moves bool) {
	next = channel{like: v, releases: map[string][]release{}}
	maps.Copy(next.releases, c.releases)
	s.serial++
	for _, region := range s.orAllRegions(regions) {
		stack := c.stack(s, region)
		moves = moves || first(stack) != v.name
		next.releases[region] = append([]release{{v, s.serial}}, slices.DeleteFunc(stack, func(r release) bool { return r.id == v.id })...)
	}
	return next, moves
}

func (s *sim) setChannel(v version) { s.setChannelIn(v, s.someRegions(v.regions)) }

func (s *sim) setChannelIn(v version, regions []string) {
	old, _ := s.model[channelID(v)].(channel)
	next, moves := old.moved(s, v, regions)
	set := func(ctx context.Context, c *session) error {
		_, err := c.SetChannel(ctx, v.gallery, v.image, "stable", v1.ChannelRequest{Version: v.name, Regions: regions}, client.Precondition{})
		return err
	}
	s.write(request{by: s.other(v.owner).visiting(v.owner), what: "move the other tenant's " + next.String(), do: set,
		refused: refusals{gallery.ErrNotFound, gallery.ErrForbidden}})
	if !s.write(request{by: v.owner.user, what: fmt.Sprintf("set %s to %s in %v", next, v.name, regions),
		refused: s.writeLocks(channelID(v)), do: set}) || !moves {
		return
	}
	s.model[channelID(v)] = next
	for _, region := range s.regionNames() { // at once, while replication may be running
		var got string
		err := s.try(v.owner.user, s.nodeIn(region), func(ctx context.Context, c *session) (err error) {
			got, err = next.resolve(ctx, c, v.gallery, region)
			return err
		})
		before, after := first(old.available(s, region)), first(next.available(s, region))
		if err == nil && !s.disturbed() && next.predictable(s) && got != before && got != after {
			s.violate(released, "%s is %q in %s while it moves from %q to %q", next, got, region, before, after)
		}
	}
	next.check(s)
}

// releaseNewVersion publishes a version and moves the channel to it while it replicates. Most releases turn out to be bad.
func (s *sim) releaseNewVersion(c channel) {
	next := s.newVersion(s.galleryOf(c.like), c.like.image, pick(s, s.regionNames()), s.newData())
	s.publishVersion(next)
	if _, published := s.model[next.id]; !published {
		return
	}
	s.setChannel(next)
	switch s.rand.IntN(3) {
	case 0:
		s.revoke(next)
	case 1:
		s.rollBackChannel(s.model[channelID(next)].(channel))
	}
}

func (s *sim) rollBackChannel(old channel) {
	if !old.predictable(s) {
		return
	}
	old.check(s)
	v, regions := old.like, s.someRegions(s.regionNames())
	var newest release
	for _, region := range s.orAllRegions(regions) {
		if stack := old.stack(s, region); len(stack) > 0 && stack[0].serial > newest.serial {
			newest = stack[0]
		}
	}
	next := channel{like: v, releases: maps.Clone(old.releases)}
	for _, region := range s.orAllRegions(regions) {
		if stack := old.stack(s, region); len(stack) > 0 && stack[0].id == newest.id {
			for stack = stack[1:]; len(stack) > 0 && stack[0].isRevoked(); {
				stack = stack[1:]
			}
			next.releases[region] = stack
		}
	}
	empty, stranded := true, false
	for _, region := range s.regionNames() {
		empty = empty && len(next.offered(s, region)) == 0
		stranded = stranded || len(old.available(s, region)) > 0 && len(next.available(s, region)) == 0
	}
	var stored v1.Channel
	s.eventually(released, v.owner.user, s.nodeIn(), "read "+old.String(), func(ctx context.Context, c *session) (err error) {
		stored, err = c.Channel(ctx, v.gallery, v.image, "stable")
		return err
	})
	if s.write(request{by: v.owner.user, what: fmt.Sprintf("roll %s back in %v", old, regions), repeated: gallery.ErrPrecondition,
		refused: s.writeLocks(channelID(v)).when(empty || stranded || newest.serial == 0, gallery.ErrConflict),
		do: func(ctx context.Context, c *session) error {
			_, err := c.RollbackChannel(ctx, v.gallery, v.image, "stable", v1.ChannelRollback{Regions: regions},
				client.Precondition{IfMatch: stored.ETag})
			return err
		}}) {
		s.model[channelID(v)] = next
		next.check(s)
	}
}

func (s *sim) deleteChannel(c channel) {
	v := c.like
	if s.write(request{by: v.owner.user, what: "delete " + c.String(), refused: s.deleteLocks(channelID(v)), repeated: gallery.ErrNotFound,
		do: func(ctx context.Context, session *session) error {
			return session.DeleteChannel(ctx, v.gallery, v.image, "stable", client.Precondition{})
		}}) {
		delete(s.model, channelID(v))
		channel{like: v}.check(s)
	}
}

// channelNeeds reports whether a channel is moving to a version, or has it among a region's first depth versions.
// The result means nothing unless it is predictable.
func (s *sim) channelNeeds(v version, depth int) (needed, predictable bool) {
	c, exists := s.model[channelID(v)].(channel)
	if !exists || !c.predictable(s) {
		return false, !exists
	}
	for _, region := range s.regionNames() {
		available := c.available(s, region)
		needed = needed || first(c.offered(s, region)) == v.name ||
			slices.ContainsFunc(available[:min(len(available), depth)], func(r release) bool { return r.id == v.id })
	}
	return needed, true
}
