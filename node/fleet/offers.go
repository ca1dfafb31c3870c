package fleet

import (
	"context"
	"encoding/json"
	"net/http"
	"sync"
	"time"

	"loggia/api/authn"
	v1 "loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
)

const (
	// barrierPause is the least time between two read barriers for polls.
	barrierPause = 100 * time.Millisecond
	// electionTime is how long polls wait for a new leader.
	electionTime = 4 * time.Second
	// maxOfferPart limits the bytes of an offer's version, image and signatures, each. The agent looks up larger ones.
	maxOfferPart = 32 << 10
)

// barrier is a read barrier that began after all of its requests had joined it. They also share its offers.
type barrier struct {
	confirmed bool
	offers    sync.Map // offerKey -> func() *v1.Offer, which may return nil
}

type offerKey struct {
	subscription gallery.SubscriptionID
	follow       string
	release      observation
}

func (p *poll) awaitBarrier() {
	p.barrier = p.fleet.barriers.Do(barrierPause, func() *barrier {
		p.fleet.awaitElection()
		return &barrier{confirmed: p.fleet.o.Reads.Confirm(context.Background())}
	})
}

// awaitElection waits for a leader, once in each outage. A response without one sends its agent to another node, and the
// handshakes of a whole fleet would cause the next election.
func (f *Fleet) awaitElection() {
	for deadline := time.Now().Add(electionTime); !f.polls.stopped.Load(); time.Sleep(barrierPause) {
		if _, known := f.o.Raft.Leader(); known || f.leaderless.Load() || time.Now().After(deadline) {
			f.leaderless.Store(!known)
			return
		}
	}
}

// leader returns the result of Raft.Leader, and clears f.leaderless once there is a leader again. The sender calls it
// too, so the flag is cleared even if no agent sends a request.
func (f *Fleet) leader() (gallery.NodeID, bool) {
	id, known := f.o.Raft.Leader()
	if known {
		f.leaderless.Store(false)
	}
	return id, known
}

// offers returns what a host should hold. v was read after the request's barrier. Whatever is in doubt gets no offer, so
// that the agent's lookup applies the rules for stale nodes, download holds and scopes.
func (p *poll) offers(v *state.View, host *gallery.Host, names []*state.Followed) (all []v1.Offer) {
	if p.barrier == nil || !p.barrier.confirmed || v.CheckDownloads() != nil {
		return nil
	}
	for i, image := range p.report.Images {
		if names[i] == nil || image.Retired {
			continue
		}
		t := release{v.Assign(host, *names[i], p.report.Images), p.report.Agent.Region}
		key := offerKey{host.Ref.Subscription, image.Follow, observation{t, p.fleet.values.of(v, t)}}
		shared, found := p.barrier.offers.Load(key)
		if !found {
			follow := image.Follow
			seen := key.release.value
			shared, _ = p.barrier.offers.LoadOrStore(key, sync.OnceValue(func() *v1.Offer {
				offer := p.lookUp(v, follow, t)
				if t.value(p.fleet.o.State.View()) != seen { // the lookups may have read a later state than v
					return nil
				}
				return offer
			}))
		}
		if offer := shared.(func() *v1.Offer)(); offer != nil {
			all = append(all, *offer)
		}
	}
	return all
}

// lookUp returns what the agent's own lookups would find, or nil if the agent must make them.
func (p *poll) lookUp(v *state.View, follow string, t release) *v1.Offer {
	galleryName, image, selector := gallery.SplitFollow(follow)
	row, unresolved := t.assignment.Resolve(v, t.region)
	if unresolved == nil {
		selector = row.Ref.Version.String()
	}
	offer, err := p.catalog.Offer(authn.With(context.Background(), p.caller), galleryName, string(image), selector, t.region)
	if unresolved != nil && err != nil {
		if status, absent := v1.FromError(err); status == http.StatusNotFound || status == http.StatusGone {
			return &v1.Offer{Follow: follow, Region: string(t.region), Error: &absent}
		}
	}
	if unresolved != nil || err != nil || tooLarge(offer.Version) || tooLarge(offer.Image) || tooLarge(offer.Signatures) {
		return nil
	}
	offer.Follow = follow
	offer.Region = string(t.region)
	offer.Held = t.assignment.Held && row == t.assignment.Offered(v)
	return &offer
}

func tooLarge(part any) bool {
	encoded, err := json.Marshal(part)
	return err != nil || len(encoded) > maxOfferPart
}
