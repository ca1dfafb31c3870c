package router

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/google/uuid"

	"loggia/api/audit"
	"loggia/api/authn"
	"loggia/api/peer"
	"loggia/api/resource"
	"loggia/api/respond"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/node/raftclient"
)

// Limits of a forwarded write.
const (
	maxBody        = 1 << 20          // bytes
	forwardTimeout = 10 * time.Second // to reach a leader
)

// ToLeader runs a /v1 handler if this node is the leader, and otherwise forwards the request.
func (rt *Router) ToLeader(next http.Handler) http.Handler { return rt.OnLeader(rt.Refuse, next) }

// OnLeader is ToLeader for an API with its own format of errors.
func (rt *Router) OnLeader(refuse respond.Refusal, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if resource.IsDryRun(r.Context()) { // the leader would take it for a real write
			next.ServeHTTP(w, r)
			return
		}
		if IsForwarded(r) || rt.o.Leader.IsLeader() {
			if err := rt.o.Leader.WaitLeaderReady(r.Context()); err != nil {
				refuse(w, r, err)
				return
			}
			next.ServeHTTP(&indexed{ResponseWriter: w, rt: rt}, r)
			return
		}
		body, err := io.ReadAll(respond.Body(w, r, maxBody))
		if err != nil {
			refuse(w, r, bodyError(err))
			return
		}
		if r.Header.Get(v1.RequestIDHeader) == "" {
			r.Header.Set(v1.RequestIDHeader, uuid.NewString())
		}
		rt.describeEntry(r)
		if err := rt.sendToLeader(w, r, body, next); err != nil {
			refuse(w, r, err)
		}
	})
}

// bodyError converts an error from reading a request body.
func bodyError(err error) error {
	var large *http.MaxBytesError
	if errors.As(err, &large) {
		return &gallery.Error{Kind: gallery.ErrLimit, Field: "body", Message: "larger than 1 MiB", Err: err}
	}
	return &gallery.Error{Kind: gallery.ErrInvalid, Field: "body", Message: "the request body is incomplete"}
}

// relay sends another node's response to the client. It first waits until this node has applied the write, so that the
// client can read its own write here.
func (rt *Router) relay(w http.ResponseWriter, r *http.Request, resp *http.Response) error {
	if i, err := strconv.ParseUint(resp.Header.Get(peer.IndexHeader), 10, 64); err == nil {
		ctx, cancel := context.WithTimeout(r.Context(), forwardTimeout)
		defer cancel()
		if err := rt.o.Leader.WaitApplied(ctx, i); err != nil {
			rt.o.Log.Warn("this node has not yet applied a write that it forwarded", "index", i, "error", err)
			rt.reportUnapplied(w, r, i)
		}
	}
	for name, v := range resp.Header {
		if name != peer.IndexHeader {
			w.Header()[name] = v
		}
	}
	audit.Committed(r.Context())
	w.WriteHeader(resp.StatusCode)
	_, _ = io.Copy(w, io.LimitReader(resp.Body, 64<<20)) // fails only if a connection is gone
	return nil
}

// indexed adds the applied index to a response.
type indexed struct {
	http.ResponseWriter
	rt *Router
}

func (i *indexed) WriteHeader(status int) {
	i.Header().Set(peer.IndexHeader, strconv.FormatUint(i.rt.o.Leader.Applied(), 10))
	i.ResponseWriter.WriteHeader(status)
}

func (i *indexed) Unwrap() http.ResponseWriter { return i.ResponseWriter }

// retryDelay is the pause between two attempts to reach a leader.
const retryDelay = 20 * time.Millisecond

// sendToLeader forwards a write, and retries if the leader is lost. The idempotency key makes the retries safe.
func (rt *Router) sendToLeader(w http.ResponseWriter, r *http.Request, body []byte, next http.Handler) error {
	ctx, cancel := context.WithTimeout(r.Context(), forwardTimeout)
	defer cancel()
	var t attempts
	for {
		leader, err := rt.o.Leader.WaitLeader(ctx)
		if err != nil {
			return t.refusal("the cluster has no leader that this node can reach (a quorum of voters must be running)", err)
		}
		if leader == rt.o.Self {
			if err := rt.o.Leader.WaitLeaderReady(ctx); err != nil {
				return t.refusal("leadership is changing; try again", err)
			}
			r.Body = io.NopCloser(bytes.NewReader(body))
			return rt.serveElected(w, r, next, &t)
		}
		done, err := rt.try(ctx, w, r, leader, body, &t)
		if done {
			return err
		}
		if backoff.Sleep(ctx, retryDelay) != nil {
			return t.refusal("the leader did not complete the request in time", err)
		}
	}
}

// serveElected serves a write on this node, which became the leader while forwarding it.
func (rt *Router) serveElected(w http.ResponseWriter, r *http.Request, next http.Handler, t *attempts) error {
	if _, known := authn.From(r.Context()); known {
		next = rt.caller(next) // picks up the request id that the previous leader was given
	}
	if !t.maybe {
		next.ServeHTTP(w, r)
		return nil
	}
	out := &holdUnavailable{ResponseWriter: w}
	next.ServeHTTP(out, r)
	if out.held == nil {
		return nil
	}
	t.record(out.held)
	return t.refusal("the new leader did not complete the request", nil)
}

// holdUnavailable holds back a 503, which may claim that nothing was changed.
type holdUnavailable struct {
	http.ResponseWriter
	held *bytes.Buffer
}

func (h *holdUnavailable) WriteHeader(status int) {
	if status != http.StatusServiceUnavailable {
		h.ResponseWriter.WriteHeader(status)
		return
	}
	h.held = &bytes.Buffer{}
	h.Header().Del("Content-Length")
}

func (h *holdUnavailable) Write(p []byte) (int, error) {
	if h.held != nil {
		return h.held.Write(p)
	}
	return h.ResponseWriter.Write(p)
}

func (h *holdUnavailable) Unwrap() http.ResponseWriter { return h.ResponseWriter }

// try sends a write to one leader. If done is false, the client has no response yet and the write can be retried.
func (rt *Router) try(ctx context.Context, w http.ResponseWriter, r *http.Request, leader gallery.NodeID,
	body []byte, t *attempts) (done bool, err error) {
	// A partitioned leader never responds, so the request is canceled as soon as another one is elected.
	during, over := rt.o.Leader.While(ctx, leader)
	defer over()
	resp, err := raftclient.Forwarder{Peers: rt.o.Peers}.Forward(r.WithContext(during), leader, body)
	if err != nil {
		t.maybe = t.maybe || errors.Is(err, gallery.ErrUnknownOutcome)
		return false, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusServiceUnavailable || ctx.Err() != nil && !t.maybe {
		return true, rt.relay(w, r, resp)
	}
	t.record(resp.Body)
	return false, nil
}

// attempts collects the outcomes of forwarding one write.
type attempts struct {
	maybe  bool   // a leader may have committed it
	reason string // the message of the last 503 from a node that was still the leader
}

// record notes a 503 response. Only "no leader" proves that nothing was written. ARM has one code for all causes.
func (t *attempts) record(body io.Reader) {
	var e v1.ErrorBody
	err := json.NewDecoder(io.LimitReader(body, 64<<10)).Decode(&e)
	if err != nil || e.Error.Code != string(gallery.ErrNoLeader) {
		t.maybe = true
		t.reason = cmp.Or(e.Error.Message, t.reason)
	}
}

// refusal returns the error for the client when no attempt has succeeded.
func (t *attempts) refusal(what string, err error) error {
	if t.reason != "" {
		what += fmt.Sprintf(" (last response: %s)", t.reason)
	}
	if t.maybe {
		return &gallery.Error{Kind: gallery.ErrUnknownOutcome, Message: what + "; the write may or may not have taken effect", Err: err}
	}
	return &gallery.Error{Kind: gallery.ErrNoLeader, Message: what + "; nothing was changed", Err: err}
}
