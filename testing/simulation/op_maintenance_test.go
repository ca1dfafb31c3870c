//go:build full

package simulation

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/transfer/serve/servetest"
)

// learnTime lets every connected agent finish a long poll, and the cluster store its next report.
const learnTime = 2 * time.Minute

func init() {
	register(
		operation{"rotate the CA under a host", 1, withHost((*sim).rotateCA)},
		operation{"replace every node under a host", 1, withHost((*sim).replaceAllNodes)},
		operation{"lose a host's region", 1, withHost((*sim).loseRegionOf)},
		operation{"lose an agent's state", 1, withHost((*sim).loseAgentState)},
		operation{"delete and recreate an offline host's image", 1, with((*sim).recreateImage)},
	)
}

// unattended runs maintenance while a host is online. Nobody touches the host's file until it has followed a release.
func (s *sim) unattended(h fleetHost, maintenance func()) {
	s.awaitCalm()
	h.stop()
	h.start(s)
	h.await(s, agentLimit)
	h.keepFile = true
	defer func() { h.keepFile = false }()
	<-time.After(learnTime)
	maintenance()
	if s.oneIn(2) { // what the agent has learned outlives its process
		h.stop()
		h.start(s)
	}
	<-time.After(learnTime)
	h.await(s, agentLimit)
	h.release(s)
}

func (s *sim) rotateCA(h fleetHost) {
	others := all(s, func(o fleetHost) bool { return o.id() != h.id() })
	for _, other := range others {
		other.stop() // they get a new file when they start
	}
	s.unattended(h, func() {
		for _, step := range []string{v1.RotatePrepare, v1.RotateActivate, v1.RotateRetire} {
			var keys v1.ClusterKeys
			s.eventually(documented, s.operator, s.nodes[0], step+" the CA", func(ctx context.Context, c *session) (err error) {
				keys, err = c.RotateKey(ctx, v1.RotateRequest{Key: v1.RotateCA, Step: step})
				return err
			})
			var bundle []byte
			for _, ca := range keys.CAs {
				bundle = append(bundle, ca.PEM...)
			}
			s.require(os.WriteFile(s.ca, bundle, 0o600))
			s.disconnect()
			<-time.After(learnTime)
		}
		m := s.nodeIn(h.region) // the agent's connection must not outlive the old CA
		s.stop(m)
		s.start(m)
		s.awaitNodes()
	})
}

// replaceAllNodes replaces the nodes one by one, with new machines at new addresses.
func (s *sim) replaceAllNodes(h fleetHost) {
	if len(s.nodes) == 1 {
		return
	}
	s.unattended(h, func() {
		for _, m := range s.nodes {
			peer := s.beside(m, 0)
			s.eventually(hostsFollow, s.operator, peer, "wait as members remove does", func(ctx context.Context, c *session) error {
				stranded, err := c.StrandedHosts(ctx, v1.StrandedQuery{Node: string(m.ID())})
				if slices.ContainsFunc(stranded.Value, func(o v1.StrandedHost) bool {
					return o.Name == h.name && o.Subscription == h.like.owner.subscription
				}) {
					return fmt.Errorf("it would strand %+v", stranded)
				}
				return err
			})
			s.removeNode(m, peer)
			changeAddress(s.cluster, m, 0)
			s.require(os.RemoveAll(m.conf.Data))
			conf := m.conf.Cluster
			m.conf.Cluster.Bootstrap = false
			s.joinThrough(m, peer)
			s.awaitNodes()
			if m == s.nodes[0] { // other operations expect it to have the configuration of a first node
				m.conf.Cluster = conf
			}
			s.eventually(agreed, s.operator, peer, "wait for 3 voters", func(ctx context.Context, c *session) error {
				peers, err := c.RaftPeers(ctx)
				if voters := slices.DeleteFunc(peers.Value, func(p v1.RaftPeer) bool { return !p.Voter }); len(voters) < 3 {
					return errors.Join(err, fmt.Errorf("the voters are %v", voters))
				}
				return nil
			})
		}
	})
}

// loseRegionOf revokes a host's version while its region is gone. The host must withdraw it and keep its region.
func (s *sim) loseRegionOf(h fleetHost) {
	if len(s.nodes) == 1 {
		return
	}
	s.unattended(h, func() {
		v, ok := h.release(s)
		if !ok || len(s.writeLocks(v.id)) > 0 {
			return
		}
		s.note("FAULT: region %s is lost", h.region)
		var survivor *machine
		for _, m := range s.nodes {
			if m.region == h.region {
				s.net.Isolate(m.ip)
				defer s.net.Rise(m.ip)
			} else {
				survivor = m
			}
		}
		v.revoked = s.name("defect ")
		s.eventually(documented, v.owner.user, survivor, "revoke "+v.String(), func(ctx context.Context, c *session) error {
			_, err := c.RevokeVersion(ctx, v.gallery, v.image, v.name, v.revoked)
			return err
		})
		s.model[v.id] = v
		s.eventually(hostsFollow, v.owner.user, survivor, "see the withdrawal", func(ctx context.Context, c *session) error {
			got, err := c.Host(ctx, h.name)
			if err == nil && (got.Region != h.region || got.State == v1.HostOffline || len(got.Images[0].Revoked) > 0) {
				err = fmt.Errorf("got %+v\n%s", got, h.log())
			}
			return errors.Join(err, h.converged(s, version{}))
		})
	})
	s.awaitNodes()
}

// loseAgentState deletes the agent's state, and may revoke its version before it returns.
func (s *sim) loseAgentState(h fleetHost) {
	s.awaitCalm()
	h.stop()
	h.await(s, agentLimit)
	v, ok := h.release(s)
	h.stop()
	s.note("FAULT: %s loses its state", h.name)
	s.require(os.RemoveAll(filepath.Join(h.dir, "state")))
	if ok && s.oneIn(2) {
		s.revoke(v)
	}
	h.await(s, agentLimit)
}

// recreateImage revokes an offline host's version and deletes its image. It uses a gallery of its own, and removes it.
func (s *sim) recreateImage(like galleryState) {
	s.awaitCalm()
	g := galleryState{owner: like.owner, name: s.name("scratch")}
	if len(s.deleteLocks(g.id())) > 0 {
		return
	}
	image := g.id() + "/images/os"
	create := func() {
		s.must(g.owner.user, "create its image", func(ctx context.Context, c *session) error {
			_, err := c.PutImage(ctx, v1.Image{Gallery: g.name, Name: "os", OSType: "Linux", OSState: "Generalized",
				HyperVGeneration: "V2", Architecture: "x64", Publisher: "p", Offer: "o", SKU: "s"}, client.Precondition{})
			return err
		})
	}
	s.must(g.owner.user, "create "+g.String(), arm(http.MethodPut, g.id(), galleriesAPI, object{"location": "a"}))
	s.model[g.id()] = g
	create()
	s.addHost(g)
	h, _ := some(s, func(h fleetHost) bool { return h.gallery == g.name })
	remove := func() {
		if c, exists := s.model[channelID(h.like)].(channel); exists {
			s.deleteChannel(c)
		}
		for _, v := range all(s, g.holds("os")) {
			s.deleteVersion(v)
		}
		s.must(g.owner.user, "delete "+image, func(ctx context.Context, c *session) error {
			return c.DeleteImage(ctx, g.name, "os", client.Precondition{})
		})
	}
	v := s.newVersion(g, "os", h.region, servetest.Solid(s.rand, 64<<10))
	v.regions = v.regions[:1]
	if s.publishVersion(v); s.model[v.id] != nil {
		s.setChannel(v)
		h.await(s, agentLimit)
		h.stop()
		s.revoke(v)
	}
	remove()
	early := s.oneIn(2)
	if early {
		create()
	}
	h.start(s)
	if err := s.within(agentLimit, func() error { return h.converged(s, version{}) }); err != nil {
		s.violate(hostsFollow, "%s, after the deletion of its image: %v\n%s", h.name, err, h.log())
	}
	if !early {
		create()
	}
	h.release(s)
	h.stop()
	remove()
	s.must(g.owner.user, "delete "+g.String()+" and its host", func(ctx context.Context, c *session) error {
		return errors.Join(c.DeleteHost(ctx, h.name, client.Precondition{}), c.DeleteGallery(ctx, g.name, client.Precondition{}))
	})
	delete(s.model, h.id())
	delete(s.model, g.id())
	for _, r := range all(s, func(r removed) bool { return r.was.galleryID == g.id() }) {
		delete(s.model, "removed "+r.was.id)
	}
}
