package azure

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"loggia/api/azure/fault"
	"loggia/api/azure/template"
	"loggia/api/respond"
	"loggia/internal/admission"
	"loggia/internal/budget"
)

const (
	// decodedSizeFactor bounds the memory of a decoded JSON document, as a multiple of its text.
	decodedSizeFactor = 48
	memoryStep        = 256 << 10 // the least by which a reservation grows
	maxMemoryWait     = 30 * time.Second
	stallTimeout      = 10 * time.Second
)

// NewTemplateMemory returns the memory budget for evaluating templates and reading deployments. A node has one.
func NewTemplateMemory(limits budget.Node) *admission.Limiter {
	return newMemoryBudget(limits.Templates)
}

func newMemoryBudget(bytes int64) *admission.Limiter {
	return admission.New(admission.Options{Capacity: bytes, Headroom: true, MaxWait: maxMemoryWait, StallTimeout: stallTimeout})
}

// reservation is the share of a memory budget that one request or run holds.
type reservation struct {
	budget *admission.Limiter
	slot   *admission.Slot // nil until acquire succeeds
	// forRun charges a separate account of the user, so that requests to read or cancel do not queue behind the runs.
	forRun bool
}

// acquire releases what is held, then waits for memory in the name of the context's principal.
func (m *reservation) acquire(ctx context.Context, bytes int) (err error) {
	m.release()
	share := admission.RequestFor(ctx, int64(bytes))
	share.Owner = respond.OwnerOf(ctx) // a running deployment has no client
	if m.forRun {
		share.Owner.User += "/runs"
	}
	if m.slot, err = m.budget.Acquire(ctx, share); errors.Is(err, admission.ErrBusy) {
		return fault.New(fault.TooManyRequests, "Other deployments are using this node's memory for templates. Try again later.")
	}
	return err
}

func (m *reservation) release() {
	if m.slot != nil {
		m.slot.Release()
	}
}

// admitLarge wraps a route with large bodies. It reserves memory before the request body is read or forwarded, and lets
// waiting requests evict a client that stalls. Bodies have their own budget, because their holders wait for the other.
func (h *handler) admitLarge(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w, r = respond.Watch(w, r, respond.OwnerOf(r.Context()))
		if size := r.ContentLength; size != 0 {
			if size < 0 || size > template.MaxSize {
				size = template.MaxSize
			}
			memory := reservation{budget: h.bodyMemory}
			if err := memory.acquire(r.Context(), 2*int(size)); err != nil { // the buffer is copied as it grows
				h.refuse(w, r, err)
				return
			}
			defer memory.release()
		}
		next.ServeHTTP(w, r)
	})
}

// shrinkTo encodes a response, so that a slow client holds only the memory of its text.
func (m *reservation) shrinkTo(a answer) (answer, error) {
	if m.slot == nil || a.body == nil {
		return a, nil
	}
	encoded, err := json.Marshal(a.body)
	m.slot.Resize(int64(len(encoded)))
	a.body = jsonText(encoded)
	return a, err
}

// evaluate runs work within the budget. The reservation starts with what an input of the given size needs, and grows
// when work reports its total use through reserve. Holders must not wait for each other, so work that cannot grow is
// canceled, and repeated once the most that it can need is free.
func (m *reservation) evaluate(ctx context.Context, inputSize int, work func(ctx context.Context, reserve func(int) error) error) error {
	base := min(inputSize, template.MaxSize) * decodedSizeFactor
	attempt := func(reserved int) (outgrown bool, err error) {
		if err := m.acquire(ctx, base+reserved); err != nil {
			return false, err
		}
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		err = work(ctx, func(used int) error {
			if used > reserved && !outgrown {
				reserved = min(used+memoryStep, template.MaxWork)
				outgrown = !m.slot.Resize(int64(base + reserved))
				if outgrown {
					cancel()
				}
			}
			if outgrown {
				return ctx.Err()
			}
			return nil
		})
		return outgrown, err
	}
	outgrown, err := attempt(memoryStep)
	if outgrown {
		_, err = attempt(template.MaxWork)
	}
	return err
}
