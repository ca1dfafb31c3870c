package fleet

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"loggia/api/authn"
	"loggia/api/respond"
	v1 "loggia/api/v1"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/reach"
)

const (
	// maxWaitSeconds is below the 60 s after which many proxies end a silent request.
	maxWaitSeconds  = 45
	maxRequestBytes = 256 << 10
)

var (
	errNoHost = &gallery.Error{Kind: gallery.ErrForbidden,
		Message: "only a host's credential can report; create one with loggia host add"}
	errHostGone = &gallery.Error{Kind: gallery.ErrUnauthenticated,
		Message: "the host was deleted or its credential was replaced; add the host again, or rotate its credential"}
)

// ServeSync serves POST /v1/agent/sync for an authenticated caller.
func (f *Fleet) ServeSync(w http.ResponseWriter, r *http.Request) {
	result, err := f.serveSync(w, r)
	switch {
	case r.Context().Err() != nil: // the agent has left
	case err != nil:
		if errors.Is(err, gallery.ErrUnauthenticated) {
			w.Header().Set("WWW-Authenticate", `Bearer error="invalid_token"`)
		}
		respond.Error(f.o.Log, w, r, err)
	default:
		respond.JSON(w, http.StatusOK, result)
	}
}

func (f *Fleet) serveSync(w http.ResponseWriter, r *http.Request) (result v1.AgentSyncResult, err error) {
	caller, _ := authn.From(r.Context())
	if caller.Host == "" {
		return result, errNoHost
	}
	request, err := decodeSync(respond.Body(w, r, maxRequestBytes))
	if err != nil {
		return result, err
	}
	return f.sync(r.Context(), caller, request, r.Host)
}

// decodeSync ignores unknown fields, because agents may be newer than the node.
func decodeSync(body io.Reader) (request v1.AgentSync, err error) {
	encoded, err := io.ReadAll(body)
	if errors.As(err, new(*http.MaxBytesError)) {
		return request, invalid("body", "larger than %d KiB", maxRequestBytes>>10)
	}
	if err == nil {
		err = json.Unmarshal(encoded, &request)
	}
	if err != nil {
		return request, invalid("body", "%.200s", err)
	}
	return request, nil
}

// sync notes the contact, and waits while the request's cursor is current. called is the address that the agent has used.
func (f *Fleet) sync(ctx context.Context, caller authn.Principal, request v1.AgentSync,
	called string) (result v1.AgentSyncResult, err error) {
	view := f.o.State.View()
	report, err := parseReport(request.Report, f.defaultRegion(view, caller.Host, request.Report.Connection))
	if err != nil {
		return result, err
	}
	reach.Record(view, &report.Agent, request.Report.Connection, called)
	if n := len(request.Unlisted); n > v1.MaxSyncUnlisted {
		return result, invalid("unlisted", "at most %d, got %d", v1.MaxSyncUnlisted, n)
	}
	f.requests.Add(1)
	f.contacts.add(caller.Host, caller.Token, storable(view, report))

	// The jitter spreads out the agents that one release has woken together.
	wait := time.Duration(min(max(request.WaitSeconds, 0), maxWaitSeconds)) * time.Second
	ctx, cancel := context.WithTimeout(ctx, wait-rand.N(wait/8+1))
	defer cancel()
	if wait > 0 {
		leave, err := f.polls.enter(caller.Host, report.Agent.Session, cancel)
		if err != nil {
			return result, err
		}
		defer leave()
	}
	for done := false; !done && err == nil; {
		result, done, err = f.await(ctx, caller, report, request)
	}
	return result, err
}

// await returns the result if it is due. Otherwise it waits until the cursor may have changed or ctx ends.
func (f *Fleet) await(ctx context.Context, caller authn.Principal, report *command.HostReport,
	request v1.AgentSync) (result v1.AgentSyncResult, done bool, err error) {
	if f.polls.stopped.Load() {
		return result, true, errStopping
	}
	// The request's own watch covers only its host and the galleries and images that it names. The groups of its topics
	// watch the rest.
	view := f.o.State.View()
	own, watch := view.Watched()
	host := own.HostByID(caller.Host)
	if host == nil || host.Credential.ID != caller.Token {
		return result, true, errHostGone
	}
	topics, learns := topicsOf(view, own, host, report), request.Report.Connection != nil
	if learns {
		topics = append(topics, access{report.Agent.Region})
	}
	matches, listings := matchesOf(view, own, host, request.Report)
	seen := observe(view, append(topics, listings...))
	revoked := revokedIn(view, own, host, report, request.Unlisted)
	if cursor := cursorOf(host, seen, revoked, matches); cursor != request.Cursor || ctx.Err() != nil {
		status := view.HostStatus(host.Ref)
		_, hasLeader := f.o.Raft.Leader()
		result = v1.AgentSyncResult{Host: host.Ref.Name, Cursor: cursor, Revoked: revoked, NoLeader: !hasLeader,
			Duplicate: status != nil && status.Agent.Duplicate, Matches: matches, Retry: host.Retry}
		if learns {
			result.Connection = f.connection(view, host, report.Agent.Region)
		}
		return result, true, nil
	}
	ctx, wake := context.WithCancel(ctx)
	defer wake()
	defer f.topics.subscribe(seen, wake)()
	_ = watch.Wait(ctx) // the next call finds out why it returned
	return result, false, nil
}

// access is the topic of the addresses and CAs that the hosts of a region are told.
type access struct{ region gallery.RegionName }

func (t access) value(v *state.View) string {
	return fmt.Sprint(v.Region(t.region) != nil, reach.Nodes(v, t.region), reach.CAs(v))
}

// defaultRegion returns the region of a host whose report names none. It does not change when the host fails over.
func (f *Fleet) defaultRegion(v *state.View, host gallery.HostID, known *v1.KnownConnection) gallery.RegionName {
	region := reach.HostRegion(v, host)
	if region == "" && known != nil && len(known.Addresses) > 0 {
		region = reach.RegionAt(v, known.Addresses[0])
	}
	return cmp.Or(region, f.o.Region)
}

// connection returns what an agent that has reported a region should know.
func (f *Fleet) connection(v *state.View, host *gallery.Host, region gallery.RegionName) *v1.Connection {
	if v.Region(region) == nil {
		region = f.o.Region
	}
	return &v1.Connection{Addresses: reach.Addresses(v, host, region), CAs: reach.CAs(v), Region: string(region),
		NodeRegion: string(f.o.Region)}
}

// maxPollsPerHost limits the waiting requests of one host on one node.
const maxPollsPerHost = 8

var errStopping = &gallery.Error{Kind: gallery.ErrUnavailable, Message: "this node is stopping; try again, or use another node"}

// polls admits the requests that wait.
type polls struct {
	stopped atomic.Bool

	mu    sync.Mutex
	hosts map[gallery.HostID][]*poll
}

type poll struct {
	session string
	end     func()
}

// enter admits a request, which end makes respond. It ends an earlier request of the same session, because a proxy may
// not have passed on that the agent canceled it.
func (p *polls) enter(host gallery.HostID, session string, end func()) (leave func(), err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.IndexFunc(p.hosts[host], func(other *poll) bool { return other.session == session }); i >= 0 {
		p.hosts[host][i].end()
		p.hosts[host] = slices.Delete(p.hosts[host], i, i+1)
	}
	if len(p.hosts[host]) >= maxPollsPerHost {
		return nil, &gallery.Error{Kind: gallery.ErrLimit, Message: fmt.Sprintf(
			"%d agents are already waiting with this credential; give each machine its own with loggia host add", maxPollsPerHost)}
	}
	entered := &poll{session, end}
	p.hosts[host] = append(p.hosts[host], entered)
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.hosts[host] = slices.DeleteFunc(p.hosts[host], func(other *poll) bool { return other == entered })
		if len(p.hosts[host]) == 0 {
			delete(p.hosts, host)
		}
	}, nil
}

// stop ends all requests. A request that enters later sees stopped before it waits.
func (p *polls) stop() {
	p.stopped.Store(true)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, waiting := range p.hosts {
		for _, one := range waiting {
			one.end()
		}
	}
}

func (p *polls) count() (n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, waiting := range p.hosts {
		n += len(waiting)
	}
	return n
}
