package machine

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/admission"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/machine/internal/cluster"
	"loggia/fsm/machine/internal/downloads"
	"loggia/fsm/machine/internal/encryption"
	"loggia/fsm/machine/internal/galleries"
	"loggia/fsm/machine/internal/hosts"
	"loggia/fsm/machine/internal/identity"
	"loggia/fsm/machine/internal/releases"
	"loggia/fsm/machine/internal/replicas"
	"loggia/fsm/machine/internal/snapshots"
	"loggia/fsm/machine/internal/tenancy"
	"loggia/fsm/machine/internal/uploads"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// handlers has one handler for every kind in command.Defs. TestEveryKindHasAHandler checks that.
var handlers = byKind(
	admission.Handlers, cluster.Handlers, downloads.Handlers, encryption.Handlers, galleries.Handlers, hosts.Handlers,
	identity.Handlers, releases.Handlers, replicas.Handlers, snapshots.Handlers, tenancy.Handlers, uploads.Handlers,
	[]apply.Handler{apply.Handle(pruneRequests)},
)

func byKind(subjects ...[]apply.Handler) map[command.Kind]apply.Handler {
	all := map[command.Kind]apply.Handler{}
	for _, h := range slices.Concat(subjects...) {
		if all[h.Kind()] != nil {
			panic("two handlers for " + h.Kind().String())
		}
		all[h.Kind()] = h
	}
	return all
}

// applyEntry applies one entry. A returned error is fatal. A rejected command has its error in the result, and only its
// event and its result are stored.
func applyEntry(st *state.State, archive Archive, index, term uint64, e command.Envelope) (command.Result, error) {
	tx := st.Begin(index, term, e.Time)
	if r, seen, err := previousResult(tx, e); seen || err != nil {
		cluster.MarkTerm(tx, term, e.Time)
		return r, commit(tx, err)
	}
	r := command.Result{Kind: e.Kind, Index: index}
	at := &apply.Entry{Tx: tx, Header: e.Header}
	lastEvent := tx.ActivityHead().Sequence
	if c, ok := e.Body.(command.UserCommand); ok {
		at.Event = at.NewEvent(c) // created first, since the command may delete its target
	}
	if value, err := run(at, e); err != nil {
		at.Abort()
		at.Tx = st.Begin(index, term, e.Time)
		r.Err = resultError(e.Kind, err)
	} else {
		r.Value = value
		recordOperation(at)
	}
	at.RecordEvent(r.Err)
	cluster.MarkTerm(at.Tx, term, e.Time)
	err := sealSegments(at.Tx, archive, lastEvent)
	if err == nil {
		err = storeResult(at.Tx, e.RequestID, r)
	}
	return r, commit(at.Tx, err)
}

func commit(tx *state.Tx, err error) error {
	if err != nil {
		tx.Abort()
		return err
	}
	return tx.Commit()
}

// run validates and admits a command, then calls its handler.
func run(at *apply.Entry, e command.Envelope) (any, error) {
	h, ok := handlers[e.Kind]
	if !ok {
		return nil, fmt.Errorf("%w: %d has no handler", command.ErrUnknownKind, e.Kind)
	}

	if e.RequestID != "" && at.Meta().Requests >= MaxRequests {
		return nil, &gallery.Error{Kind: gallery.ErrLimit, Message: "too many requests within 24 h"}
	}
	if err := e.Body.Check(); err != nil {
		return nil, err
	}

	if c, ok := e.Body.(command.UserCommand); ok {
		if !at.Knows(feature.Admission) {
			// Older releases had only quotas, and reported them after most of the handler's checks. The kind of a
			// stored error is part of the state hash, so their entries must keep that order.
			at.LateRefusal = admission.CheckQuota(at.View, c)
		} else if err := admission.Check(at.View, c); err != nil {
			return nil, err
		}
	}

	if err := at.BeginOperation(); err != nil {
		return nil, err
	}
	checkStoredBytes := admission.GuardStoredBytes(at.View, e.Body)
	value, err := h.Apply(at, e.Body)
	if err != nil {
		return nil, err
	}
	return value, cmp.Or(at.LateRefusal, checkStoredBytes())
}

// PlanRollout returns the rollout that a command would start, before its first wave, or the error with which apply would
// refuse it.
func PlanRollout(v *state.View, c *command.RolloutStart) (*gallery.Rollout, error) {
	if err := cmp.Or(c.Check(), admission.Check(v, c)); err != nil {
		return nil, err
	}
	r, _, err := releases.PlanRollout(v, c)
	return r, err
}

// recordOperation stores the entry's operation. If the state that it waits for is already reached, it ends at once.
func recordOperation(e *apply.Entry) {
	o := e.Started
	if o == nil {
		return
	}
	if o.Group != nil && e.Group(*o.Group) == nil {
		o.Succeed(e.Now())
	}
	state.Put(e.Tx, o)
	if o.Version != nil {
		if v := e.Version(*o.Version); v != nil {
			replicas.UpdateVersionOperations(e.Tx, v)
		}
	}
	if o.Snapshot != nil {
		if s := e.Snapshot(*o.Snapshot); s != nil && s.Disk != "" {
			replicas.UpdateDiskOperations(e.Tx, s.Disk)
		}
	}
}

// resultError converts a handler's error to a *gallery.Error that can be encoded and stored.
func resultError(kind command.Kind, err error) *gallery.Error {
	var e *gallery.Error
	if !errors.As(err, &e) {
		return &gallery.Error{Kind: gallery.ErrInternal, Op: kind.String(), Message: err.Error()}
	}
	out := *e
	out.Err = nil
	if out.Op == "" {
		out.Op = kind.String()
	}
	return &out
}
