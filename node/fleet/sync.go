package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"time"

	"loggia/api/authn"
	"loggia/api/respond"
	"loggia/api/v1"
	"loggia/fsm/command"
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
	view := f.o.State()
	report, err := parseReport(request.Report, f.defaultRegion(view, caller.Host, request.Report.Connection))
	if err != nil {
		return result, err
	}
	reach.Record(view, &report.Agent, request.Report.Connection, called)
	if n := len(request.Unlisted); n > v1.MaxSyncUnlisted {
		return result, invalid("unlisted", "at most %d, got %d", v1.MaxSyncUnlisted, n)
	}
	f.requests.Add(1)
	f.outbox.add(caller.Host, caller.Token, storable(view, report))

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
	view := f.o.State()
	own, watch := view.Watched()
	host := own.HostByID(caller.Host)
	if host == nil || host.Credential.ID != caller.Token {
		return result, true, errHostGone
	}
	topics, learns := topicsOf(own, host, report), request.Report.Connection != nil
	if learns {
		topics = append(topics, access{report.Agent.Region})
	}
	seen := observe(view, topics)
	revoked := revokedIn(view, own, host, report, request.Unlisted)
	if cursor := cursorOf(host, seen, revoked); cursor != request.Cursor || ctx.Err() != nil {
		status := view.HostStatus(host.Ref)
		_, hasLeader := f.o.Leader()
		result = v1.AgentSyncResult{Host: host.Ref.Name, Cursor: cursor, Revoked: revoked, NoLeader: !hasLeader,
			Duplicate: status != nil && status.Agent.Duplicate}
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
