package machine

import (
	"fmt"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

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
		return command.Result{
			Kind:  e.Kind,
			Index: tx.Index(),
			Err: &gallery.Error{
				Kind:    gallery.ErrConflict,
				Op:      e.Kind.String(),
				Message: "the request id was used for another command",
			},
		}, true, nil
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

func pruneRequests(e *apply.Entry, _ *command.PruneRequests) (*command.Expired, error) {
	due := e.RequestsBefore(e.Now().Add(-RequestLife), command.MaxExpired+1)
	out := &command.Expired{More: len(due) > command.MaxExpired}
	for _, q := range due[:min(len(due), command.MaxExpired)] {
		state.Delete(e.Tx, q)
		out.Count++
	}
	return out, nil
}
