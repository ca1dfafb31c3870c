//go:build full

package simulation

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
)

const (
	hostsFollow property = "hosts hold the release and nothing revoked"
	fleetKnown  property = "the cluster knows what each host holds"
)

const (
	// agentLimit covers an agent's longest backoff after a fault.
	agentLimit = 15 * time.Minute
	// noticeLimit is how long a connected agent may take to follow a change. It is shorter than a long poll.
	noticeLimit  = 10 * time.Second
	offlineAfter = 4 * time.Minute
)

func init() {
	register(
		operation{"add a host", 1, with((*sim).addHost)},
		operation{"switch a host on or off", 3, with((*sim).switchHost)},
		operation{"check a host", 2, with(func(s *sim, h fleetHost) { h.check(s) })},
		operation{"release to a host and withdraw it", 3, withHost((*sim).releaseToHost)},
		operation{"retain the version of an offline host", 1, withHost((*sim).retainForHost)},
		operation{"cut a host off from its region", 1, withHost((*sim).cutHostOff)},
		operation{"rotate a host's credential", 1, with((*sim).rotateHost)},
	)
}

// withHost is like with, but adds the first host.
func withHost(run func(*sim, fleetHost)) func(*sim) {
	return func(s *sim) {
		if len(all[fleetHost](s)) == 0 {
			with((*sim).addHost)(s)
		}
		with(run)(s)
	}
}

// fleetHost is a host whose agent follows a channel. It runs or is offline during all other operations and faults.
type fleetHost struct {
	*agentProcess
	name string
	like version // any version of the image
}

func (h fleetHost) id() string { return h.like.owner.scope() + "/hosts/" + h.name }

// addHost gives a gallery its only host. The credential must not read the other gallery, and the other tenant must not
// see the host.
func (s *sim) addHost(g galleryState) {
	owner, region := g.owner, pick(s, s.regionNames())
	h := fleetHost{&agentProcess{gallery: g.name, region: region, dir: s.t.TempDir()}, "host-" + g.name, s.newVersion(g, "os", region, nil)}
	if s.model[h.id()] != nil {
		return
	}
	s.awaitCalm()
	s.must(owner.user, "add "+h.name, func(ctx context.Context, c *session) error {
		added, err := c.AddHost(ctx, v1.HostRequest{Name: h.name, Scope: []string{g.name}, Region: region,
			Labels: map[string]string{"name": h.name}})
		h.token = added.Token
		return err
	})
	s.t.Cleanup(h.stop)
	s.model[h.id()] = h
	if v, ok := some(s, version.intact, func(v version) bool { return v.galleryID != g.id() }); ok {
		s.deny(s.pullOf(v, &user{name: h.name, token: h.token, subscription: v.owner.subscription}, v.gallery), v.content, false)
	}
	s.write(request{by: s.other(owner).visiting(owner), what: "read the other tenant's host",
		refused: refusals{gallery.ErrNotFound, gallery.ErrForbidden}, do: func(ctx context.Context, c *session) error {
			_, err := c.Host(ctx, h.name)
			return err
		}})
	h.check(s)
}

func (s *sim) switchHost(h fleetHost) {
	if h.addresses == nil {
		h.start(s)
	} else {
		h.stop()
	}
}

// wanted returns the version that the host must have, if there is one.
func (h fleetHost) wanted(s *sim) (v version, predictable bool) {
	c, exists := s.model[channelID(h.like)].(channel)
	if !exists || !c.predictable(s) {
		return v, !exists
	}
	if available := c.available(s, h.region); len(available) > 0 {
		v = available[0].version
	}
	return v, true
}

// converged compares the host's directory with the model.
func (h fleetHost) converged(s *sim, want version) error {
	current, held := h.listing()
	for _, v := range s.everyVersion() {
		if s.galleryOf(h.like).holds("os")(v) && v.isRevoked() && (slices.Contains(held, v.name) || current == v.name) {
			return fmt.Errorf("it holds the revoked %s", v)
		}
	}
	if want.name == "" {
		return nil
	}
	if current != want.name || len(held) > agentKeeps {
		return fmt.Errorf("it holds %v with %q current, want %s", held, current, want.name)
	}
	if data, err := os.ReadFile(filepath.Join(h.images(), "os-stable.raw")); err != nil || !bytes.Equal(data, want.data) {
		s.violate(identical, "the file of %s is not %s: %v", h.name, want, err)
	}
	return nil
}

// await runs the agent until the host has converged, and then until the cluster reports what the directory shows.
func (h fleetHost) await(s *sim, limit time.Duration) {
	want, predictable := h.wanted(s)
	if !predictable {
		return
	}
	s.awaitCalm()
	h.start(s)
	s.checkReadyHosts()
	if err := s.within(limit, func() error { return h.converged(s, want) }); err != nil {
		s.violate(hostsFollow, "%s in %s, after %v: %v\n%s", h.name, h.region, limit, err, h.log())
	}
	ready := want.name != "" && want.id == h.released(s).id
	s.eventually(fleetKnown, h.like.owner.user, s.nodeIn(), "show "+h.name, func(ctx context.Context, c *session) error {
		got, err := c.Host(ctx, h.name)
		current, held := h.listing()
		if err == nil && (len(got.Images) != 1 || got.Images[0].Current != current || len(got.Images[0].Versions) != len(held) ||
			len(got.Images[0].Revoked) > 0 || got.Duplicate || got.Region != h.region ||
			got.State == v1.HostOffline || ready != (got.State == v1.HostReady)) {
			err = fmt.Errorf("got %+v, but it holds %v with %q current", got, held, current)
		}
		return err
	})
	h.forgetOlderDisks()
}

func (h fleetHost) check(s *sim) {
	wasOff := h.addresses == nil
	if h.await(s, agentLimit); wasOff {
		h.stop()
	}
}

// release publishes a version, moves the channel to it, and waits for the host.
func (h fleetHost) release(s *sim) (v version, ok bool) {
	v = s.newVersion(s.galleryOf(h.like), "os", h.region, s.newData())
	v.encrypted = v.gallery == "private" && s.oneIn(2)
	if s.publishVersion(v); s.model[v.id] == nil {
		return v, false
	}
	s.setChannel(v)
	if want, _ := h.wanted(s); want.id != v.id {
		return v, false
	}
	h.await(s, noticeLimit)
	return v, true
}

// releaseToHost requires that a connected host follows a release within seconds, and then its revocation or rollback,
// which must not download the kept version again.
func (s *sim) releaseToHost(h fleetHost) {
	s.awaitCalm()
	h.stop() // so that it is in no backoff
	h.await(s, agentLimit)
	before, _ := h.listing()
	v, ok := h.release(s)
	if !ok {
		return
	}
	downloads := h.downloads.Load()
	if s.oneIn(2) {
		s.revoke(v)
	} else {
		s.rollBackChannel(s.model[channelID(v)].(channel))
	}
	h.await(s, noticeLimit)
	if now, _ := h.listing(); now == before && h.downloads.Load() != downloads {
		s.violate(hostsFollow, "%s downloaded %s, which it had kept\n%s", h.name, before, h.log())
	}
}

// retainForHost lets the channel move on twice while the host is offline. Only the host then needs its version.
func (s *sim) retainForHost(h fleetHost) {
	g := s.galleryOf(h.like)
	s.awaitCalm()
	h.stop()
	h.await(s, agentLimit)
	held, ok := h.release(s)
	if !ok {
		return
	}
	h.stop()
	for range 2 {
		v := s.newVersion(g, "os", h.region, s.newData())
		if s.publishVersion(v); s.model[v.id] != nil {
			s.setChannel(v)
		}
	}
	<-time.After(offlineAfter)
	s.eventually(fleetKnown, g.owner.user, s.nodeIn(), "count the offline host", func(ctx context.Context, c *session) error {
		hosts, err := c.Hosts(ctx, v1.HostQuery{Image: g.name + "/os/" + held.name})
		if err == nil && (hosts.Counts.Offline != 1 || hosts.Counts.Failed != 0) {
			err = fmt.Errorf("got %+v", hosts.Counts)
		}
		return err
	})
	if !s.setRetention(g, v1.RetentionPolicy{MaxVersions: 1}) {
		return
	}
	<-time.After(retentionPass)
	s.endRetention(g)
	if v, ok := s.model[held.id].(version); !ok || v.deleted {
		s.violate(usedStays, "retention deleted %s, the current version of %s", held, h.name)
	}
	downloads := h.downloads.Load()
	if h.await(s, agentLimit); h.downloads.Load() > downloads+1 {
		s.violate(hostsFollow, "%s did not go straight to the current release\n%s", h.name, h.log())
	}
}

func (s *sim) rotateHost(h fleetHost) {
	s.awaitCalm()
	old := &user{name: h.name, token: h.token}
	h.stop()
	s.must(h.like.owner.user, "rotate "+h.name, func(ctx context.Context, c *session) error {
		rotated, err := c.PatchHost(ctx, h.name, v1.HostPatch{Rotate: true}, client.Precondition{})
		h.token = rotated.Token
		return err
	})
	s.write(request{by: old, what: "use the old credential", refused: refusals{gallery.ErrUnauthenticated},
		do: func(ctx context.Context, c *session) error {
			_, err := c.Version(ctx, h.gallery, "os", "stable", "")
			return err
		}})
	h.check(s)
}

// cutHostOff leaves a host's file only a dead address and a node of another region. The host must find its own region,
// be shown as away while it cannot reach that, and return.
func (s *sim) cutHostOff(h fleetHost) {
	i := slices.IndexFunc(s.nodes, func(m *machine) bool { return m.region != h.region })
	if i < 0 {
		return
	}
	s.awaitCalm()
	h.stop()
	h.start(s)
	h.keepFile, h.file = true, []string{"https://" + s.nodes[i].ip + ":1", "https://" + s.nodes[i].ip + ":" + apiPort}
	defer func() { h.keepFile = false }()
	h.start(s)
	for _, away := range []bool{true, false} {
		for _, m := range s.nodes {
			if m.region == h.region && away {
				s.net.Cut(agentIP, m.ip)
			} else {
				s.net.Heal(agentIP, m.ip)
			}
		}
		if <-time.After(offlineAfter); away {
			<-time.After(10 * time.Minute)
		}
		s.eventually(fleetKnown, h.like.owner.user, s.nodeIn(), "list the hosts that are away", func(ctx context.Context, c *session) error {
			hosts, err := c.Hosts(ctx, v1.HostQuery{State: "away", Labels: map[string]string{"name": h.name}})
			if err == nil && (len(hosts.Value) == 1 && hosts.Counts.Away == 1) != away {
				err = fmt.Errorf("got %+v, want away: %t\n%s", hosts, away, h.log())
			}
			return err
		})
	}
	h.await(s, agentLimit)
}
