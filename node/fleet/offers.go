package fleet

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"sync"
	"time"

	"loggia/api/authn"
	v1 "loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/raftclient"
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

// offers returns what a host should hold. v was read after the request's barrier. Whatever is in doubt gets no offer, so
// that the agent's lookup applies the rules for stale nodes, download holds and scopes.
func (p *poll) offers(v *state.View, host *gallery.Host, names []*state.Followed) (all []v1.Offer) {
	if p.barrier == nil || !p.barrier.confirmed || state.CheckDownloads(v) != nil {
		return nil
	}
	for i, image := range p.report.Images {
		if names[i] == nil || image.Retired {
			continue
		}
		t := release{state.Assign(v, host, *names[i], p.report.Images), p.report.Agent.Region}
		key := offerKey{host.Ref.Subscription, image.Follow, observation{t, p.fleet.values.of(v, t)}}
		shared, found := p.barrier.offers.Load(key)
		if !found {
			follow, seen := image.Follow, key.release.value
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

// lookUp sends the requests that the agent would send, with its permissions. It returns nil if one fails.
func (p *poll) lookUp(v *state.View, follow string, t release) *v1.Offer {
	ctx := authn.With(context.Background(), p.caller)
	galleryName, image, selector := gallery.SplitFollow(follow)
	get := func(path, region string, out any) (status int) {
		target := &url.URL{Path: "/v1/galleries/" + galleryName + "/images/" + string(image) + path,
			RawQuery: url.Values{"consistency": {raftclient.Stale}, "region": {region}}.Encode()}
		w := &recorder{header: http.Header{}, status: http.StatusOK}
		p.api.ServeHTTP(w, (&http.Request{Method: http.MethodGet, URL: target, Body: http.NoBody}).WithContext(ctx))
		if w.Len() > maxOfferPart || json.Unmarshal(w.Bytes(), out) != nil {
			return 0
		}
		return w.status
	}
	offer := &v1.Offer{Follow: follow, Region: string(t.region)}
	row, err := t.assignment.Resolve(v, t.region)
	if err != nil {
		var body v1.ErrorBody
		if status := get("/versions/"+selector, offer.Region, &body); status != http.StatusNotFound && status != http.StatusGone {
			return nil
		}
		offer.Error = &body.Error
		return offer
	}
	var signatures v1.List[v1.Signature]
	version := "/versions/" + row.Ref.Version.String()
	if get(version, offer.Region, &offer.Version) != http.StatusOK || get("", "", &offer.Image) != http.StatusOK ||
		get(version+"/signatures", "", &signatures) != http.StatusOK {
		return nil
	}
	offer.Signatures, offer.Held = signatures.Value, t.assignment.Held && row == t.assignment.Offered(v)
	return offer
}

// recorder is an http.ResponseWriter in memory.
type recorder struct {
	bytes.Buffer
	header http.Header
	status int
}

func (r *recorder) Header() http.Header    { return r.header }
func (r *recorder) WriteHeader(status int) { r.status = status }
