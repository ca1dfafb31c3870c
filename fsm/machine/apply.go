package machine

import (
	"cmp"
	"errors"
	"fmt"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// apply applies one entry. A returned error is fatal. A rejected command has its error in the result, and only its
// event and its result are stored.
func apply(st *state.State, archive Archive, index, term uint64, e command.Envelope) (command.Result, error) {
	tx := st.Begin(index, term, e.Time)
	if r, seen, err := previousResult(tx, e); seen || err != nil {
		return r, commit(tx, err)
	}
	r := command.Result{Kind: e.Kind, Index: index}
	at := &entry{Tx: tx, Header: e.Header}
	lastEvent := tx.ActivityHead().Sequence
	if c, ok := e.Body.(command.UserCommand); ok {
		at.event = at.newEvent(c) // created first, since the command may delete its target
	}
	if value, err := run(at, e); err != nil {
		at.Abort()
		at.Tx = st.Begin(index, term, e.Time)
		r.Err = resultError(e.Kind, err)
	} else {
		r.Value = value
		at.recordOperation()
	}
	at.recordEvent(r.Err)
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
func run(at *entry, e command.Envelope) (any, error) {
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
		if !at.knows(feature.Admission) {
			// Older releases had only quotas, and reported them after most of the handler's checks. The kind of a
			// stored error is part of the state hash, so their entries must keep that order.
			at.lateRefusal = checkQuota(at.View, c)
		} else if err := admit(at.View, c); err != nil {
			return nil, err
		}
	}
	if err := at.beginOperation(); err != nil {
		return nil, err
	}
	checkStoredBytes := guardStoredBytes(at.View, e.Body)
	value, err := h(at, e.Body)
	if err != nil {
		return nil, err
	}
	return value, cmp.Or(at.lateRefusal, checkStoredBytes())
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

// previousResult returns the stored result of the entry's request id, and reports whether there is one.
func previousResult(tx *state.Tx, e command.Envelope) (command.Result, bool, error) {
	if e.RequestID == "" {
		return command.Result{}, false, nil
	}
	q := tx.Request(e.RequestID)
	if q == nil || tx.Now().Sub(q.Time) > RequestLife {
		return command.Result{}, false, nil
	}
	if q.Kind != uint16(e.Kind) {
		return command.Result{Kind: e.Kind, Index: tx.Index(), Err: &gallery.Error{Kind: gallery.ErrConflict, Op: e.Kind.String(),
			Message: "the request id was used for another command"}}, true, nil
	}
	r, err := command.DecodeResult(q.Result)
	if err != nil {
		return command.Result{}, false, fmt.Errorf("remembered result of %s: %w", e.Kind, err)
	}
	if q.Words != nil {
		r.Err = new(gallery.Error)
		if err := command.Unmarshal(q.Words, r.Err); err != nil {
			return command.Result{}, false, fmt.Errorf("remembered error of %s: %w", e.Kind, err)
		}
	}
	r.Repeated = true
	return r, true, nil
}

// storeResult stores the result under the request id, for deduplication.
func storeResult(tx *state.Tx, requestID string, r command.Result) error {
	if requestID == "" {
		return nil
	}
	c := tx.Cluster()
	if tx.Meta().Requests >= MaxRequests && c != nil && c.Version >= feature.BoundedRequests {
		return nil // the command was rejected because the table is full; storing that would keep it full
	}
	var errorText []byte
	if r.Err != nil && c != nil && c.Version >= feature.BoundedRequests {
		var err error
		if errorText, err = command.Marshal(r.Err); err != nil {
			return err
		}
		r.Err = &gallery.Error{Kind: r.Err.Kind}
	}
	b, err := command.EncodeResult(r)
	if err != nil {
		return err
	}
	if len(b)+len(errorText) > command.MaxResult {
		return fmt.Errorf("result of %s has %d bytes, at most %d", r.Kind, len(b), command.MaxResult)
	}
	state.Put(tx, &state.Request{ID: requestID, Index: tx.Index(), Kind: uint16(r.Kind), Time: tx.Now(), Result: b, Words: errorText})
	return nil
}
