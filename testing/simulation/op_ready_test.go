//go:build full

package simulation

import (
	"context"
	"crypto/sha256"
	"os"
	"path/filepath"
	"slices"
	"sync"

	v1 "loggia/api/v1"
)

const readyIsTrue property = "a ready host had the release on its disk"

// diskState is what a host's directory held at one moment.
type diskState struct {
	current string
	content [sha256.Size]byte // of the current version
	held    []string
}

// diskHistory holds the states in which an agent has sent a request, since the cluster was last seen to be up to date.
type diskHistory struct {
	mu     sync.Mutex
	states []diskState
}

func (p *agentProcess) recordDisk() {
	p.history.mu.Lock()
	defer p.history.mu.Unlock()
	var now diskState
	now.current, now.held = p.listing()
	states := p.history.states
	if n := len(states); n > 0 && states[n-1].current == now.current && slices.Equal(states[n-1].held, now.held) {
		return
	}
	data, _ := os.ReadFile(filepath.Join(p.images(), "os-"+now.current+".raw"))
	now.content = sha256.Sum256(data)
	p.history.states = append(states, now)
}

// forgetOlderDisks is called when the cluster shows what the directory holds.
func (p *agentProcess) forgetOlderDisks() {
	p.history.mu.Lock()
	p.history.states = nil
	p.history.mu.Unlock()
	p.recordDisk()
}

// released returns the newest unrevoked version on the channel in the host's region, whether or not it can arrive there.
func (h fleetHost) released(s *sim) (v version) {
	if c, exists := s.model[channelID(h.like)].(channel); exists {
		if offered := c.offered(s, h.region); len(offered) > 0 {
			v = offered[0].version
		}
	}
	return v
}

func (h fleetHost) isRevoked(s *sim, number string) bool {
	return slices.ContainsFunc(s.everyVersion(), func(v version) bool {
		return v.galleryID == h.like.galleryID && v.image == "os" && v.name == number && v.isRevoked()
	})
}

// checkReadyHosts runs after every operation, while the agents may still be at work.
func (s *sim) checkReadyHosts() {
	for _, h := range all[fleetHost](s) {
		var rollouts v1.List[v1.Rollout]
		if s.disturbed() || s.try(h.like.owner.user, s.nodeIn(), func(ctx context.Context, c *session) (err error) {
			rollouts, err = c.Rollouts(ctx, v1.HostQuery{Image: h.gallery + "/os/stable", Labels: map[string]string{"name": h.name}})
			return err
		}) != nil || len(rollouts.Value) == 0 || rollouts.Value[0].Counts.Ready+rollouts.Value[0].Counts.OfflineReady == 0 {
			continue
		}
		h.history.mu.Lock()
		states := h.history.states
		h.history.mu.Unlock()
		want := h.released(s)
		if want.name == "" || !slices.ContainsFunc(states, func(d diskState) bool {
			return d.current == want.name && d.content == sha256.Sum256(want.data) &&
				!slices.ContainsFunc(d.held, func(number string) bool { return h.isRevoked(s, number) })
		}) {
			s.violate(readyIsTrue, "%s in %s counts as ready for %q in %+v, but it had %v", h.name, h.region, want.name, rollouts.Value, states)
		}
	}
}
