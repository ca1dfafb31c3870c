//go:build full

package simulation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"loggia/api/azure/fault"
	"loggia/api/client"
	"loggia/gallery"
)

const (
	requestTimeout = 20 * time.Second
	// recoveryLimit is how long a cluster without faults may take to serve a request. It covers an expired lease.
	recoveryLimit = 10 * time.Minute
)

// call is one or more requests of a session.
type call func(context.Context, *session) error

func (s *sim) try(u *user, m *machine, do call) error {
	ctx, cancel := context.WithTimeout(s.t.Context(), requestTimeout)
	defer cancel()
	return do(ctx, s.session(u, m))
}

// arm makes an ARM request, and does not wait for the operation that it starts.
func arm(method, id, apiVersion string, body any) call {
	return armInto(nil, method, id, apiVersion, body)
}

func armInto(out any, method, id, apiVersion string, body any) call {
	return func(ctx context.Context, c *session) error {
		_, err := c.ARM(ctx, client.ARMRequest{Method: method, Path: id, APIVersion: apiVersion, Body: body}, out)
		return err
	}
}

// is reports whether err is of one of the kinds, in either API.
func is(err error, kinds ...gallery.Kind) bool {
	var f *fault.Fault
	return slices.ContainsFunc(kinds, func(k gallery.Kind) bool {
		return errors.Is(err, k) || errors.As(err, &f) && (string(f.Code) == string(k) || string(f.Code) == string(k.Parent()))
	})
}

// isRefusal reports whether the cluster decided against a request, as opposed to failing to serve it.
func isRefusal(err error) bool {
	return is(err, gallery.ErrNotFound, gallery.ErrInvalid, gallery.ErrConflict, gallery.ErrImmutable, gallery.ErrNotAllowed,
		gallery.ErrForbidden, gallery.ErrUnauthenticated) && !is(err, gallery.ErrStaleClaim, gallery.ErrStaleRepository)
}

// refusals are the reasons for which the model expects a request to fail. The cluster may give any of them.
type refusals []gallery.Kind

func (r refusals) when(applies bool, kind gallery.Kind) refusals {
	if applies {
		return append(r, kind)
	}
	return r
}

// request is a write and the outcome that the model predicts.
type request struct {
	by       *user
	what     string
	region   string       // where to send it; empty: anywhere
	refused  refusals     // empty: it must succeed
	repeated gallery.Kind // the response to a repetition, if an attempt with an unknown outcome took effect
	do       call
}

// write sends a request and reports whether it took effect. If a fault hides the outcome, write waits for the end of
// the fault and repeats the request, so the model is never in doubt.
func (s *sim) write(r request) bool {
	s.t.Helper()
	m := s.nodeIn()
	if r.region != "" {
		m = s.nodeIn(r.region)
	}
	inDoubt := false
	for deadline := time.Now().Add(recoveryLimit); ; <-time.After(2 * time.Second) {
		disturbed := s.disturbed()
		err := s.try(r.by, m, r.do)
		s.note("    %s at %s: %s: %v", r.by.name, m.name, r.what, outcome(err))
		switch {
		case len(r.refused) == 0 && (err == nil || inDoubt && r.repeated != "" && is(err, r.repeated)):
			return true
		case err == nil && is(r.refused[0], gallery.ErrLocked):
			s.violate(protected, "%s succeeded under a lock", r.what)
		case is(err, r.refused...):
			return false
		case err == nil || isRefusal(err) && !disturbed || time.Now().After(deadline):
			s.violate(documented, "%s: got %v, want the refusals %v", r.what, outcome(err), r.refused)
		}
		inDoubt = true
		s.awaitCalm()
	}
}

func outcome(err error) string {
	if err == nil {
		return "ok"
	}
	return fmt.Sprintf("%.400v", err)
}

// must makes a write that has to succeed.
func (s *sim) must(u *user, what string, do call) {
	s.t.Helper()
	s.write(request{by: u, what: what, do: do})
}

// eventually waits for the end of the current fault, then repeats a call until it succeeds.
func (s *sim) eventually(p property, u *user, m *machine, what string, do call) {
	s.t.Helper()
	s.awaitCalm()
	if err := s.within(recoveryLimit, func() error { return s.try(u, m, do) }); err != nil {
		s.violate(p, "%s, as %s at %s: %v", what, u.name, m.name, err)
	}
}

// content is the disk of a version, snapshot or managed disk.
type content struct {
	owner   *tenant
	id      string // of the resource
	data    []byte
	regions []string // the first one is its home
	lost    bool     // the operator was told that it may be unreadable
	revoked string   // the reason, while no route may serve it
}

// reviseContent replaces the content of every version and disk by the result of change.
func (s *sim) reviseContent(change func(content) content) {
	revise(s, func(v version) version { v.content = change(v.content); return v })
	revise(s, func(d disk) disk { d.content = change(d.content); return d })
	revise(s, func(m mirror) mirror {
		m.builds = slices.Clone(m.builds)
		for i := range m.builds {
			m.builds[i].content = change(m.builds[i].content)
		}
		return m
	})
}

// reader is one way to download a disk.
type reader struct {
	by   *user
	what string
	get  func(context.Context, *session) ([]byte, error)
	// anonymous is set if the activity log cannot know the caller.
	anonymous bool
	copies    bool // the event must say "used as a source"
}

// attempt downloads once. Wrong bytes are a failure at any time.
func (s *sim) attempt(r reader, c content, m *machine) error {
	s.t.Helper()
	began := time.Now()
	return s.try(r.by, m, func(ctx context.Context, session *session) error {
		got, err := r.get(ctx, session)
		if err != nil {
			return err
		}
		if !bytes.Equal(got, c.data) {
			s.violate(identical, "%s at %s returned %d bytes that differ from the %d published", r.what, m.name, len(got), len(c.data))
		}
		s.expectEvent(r, c, began)
		return nil
	})
}

// read requires that a download works in a region. It may fail during a fault, and while its replica is incomplete.
// For revoked content it requires the opposite.
func (s *sim) read(r reader, c content, region string) {
	s.t.Helper()
	if c.revoked != "" {
		s.deny(r, c, true)
		return
	}
	m := s.nodeIn(region)
	disturbed := s.disturbed()
	err := s.attempt(r, c, m)
	s.note("    %s at %s: %s: %v", r.by.name, m.name, r.what, outcome(err))
	if err == nil || disturbed || c.lost {
		return
	}
	if err := s.within(recoveryLimit, func() error { return s.attempt(r, c, m) }); err != nil {
		s.violate(identical, "%s, as %s at %s: %v", r.what, r.by.name, m.name, err)
	}
}

// deny requires that a download is refused. A node without a leader may still honor a right that was revoked.
func (s *sim) deny(r reader, c content, revoked bool) {
	s.t.Helper()
	m, broken := s.nodeIn(c.regions...), private
	if c.revoked != "" {
		broken = staysRevoked
	}
	for deadline := time.Now().Add(recoveryLimit); ; <-time.After(2 * time.Second) {
		disturbed := s.disturbed()
		err := s.try(r.by, m, func(ctx context.Context, session *session) error {
			_, err := r.get(ctx, session)
			return err
		})
		s.note("    %s at %s: %s, without the right: %v", r.by.name, m.name, r.what, outcome(err))
		switch {
		case is(err, gallery.ErrNotFound, gallery.ErrForbidden), is(err, gallery.ErrRevoked) && c.revoked != "",
			err != nil && disturbed:
			return
		case err == nil && !(revoked && disturbed), time.Now().After(deadline):
			s.violate(broken, "%s, as %s at %s: got %v, want a denial", r.what, r.by.name, m.name, outcome(err))
		}
		s.awaitCalm()
	}
}

// readIf requires that a download works if allowed is set, and that it is refused otherwise.
func (s *sim) readIf(allowed bool, r reader, c content) {
	s.t.Helper()
	if allowed {
		s.read(r, c, pick(s, c.regions))
	} else {
		s.deny(r, c, true)
	}
}
