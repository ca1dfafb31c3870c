package azure

import (
	"context"
	"errors"
	"time"

	"loggia/api/authn"
	"loggia/api/azure/fault"
	"loggia/api/azure/template"
	"loggia/internal/admission"
)

const (
	templateMemory = 320 << 20 // of a node, for all requests and runs together
	// decodedSizeFactor bounds the memory of a decoded JSON document, as a multiple of its text.
	decodedSizeFactor = 48
	memoryStep        = 256 << 10 // the least by which a reservation grows
	maxMemoryWait     = 30 * time.Second
)

// NewTemplateMemory returns the memory budget for evaluating templates and reading deployments. A node has one.
func NewTemplateMemory() *admission.Limiter {
	return admission.New(admission.Options{Capacity: templateMemory, Headroom: true, MaxWait: maxMemoryWait})
}

// reserveMemory waits for a share of the budget in the name of the context's principal.
func (h *handler) reserveMemory(ctx context.Context, bytes int) (*admission.Slot, error) {
	who, _ := authn.From(ctx)
	owner := admission.Owner{Tenant: string(who.Tenant), User: who.Actor()}
	slot, err := h.o.TemplateMemory.Acquire(ctx, admission.Request{Owner: owner, Weight: int64(bytes)})
	if errors.Is(err, admission.ErrBusy) {
		return nil, fault.New(fault.TooManyRequests, "Other deployments are using this node's memory for templates. Try again later.")
	}
	return slot, err
}

// evaluate runs work within the budget. The reservation starts with what an input of the given size needs, and grows
// when work reports its total use through reserve. Holders must not wait for each other, so work that cannot grow is
// canceled, and repeated once the most that it can need is free.
func (h *handler) evaluate(ctx context.Context, inputSize int, work func(ctx context.Context, reserve func(int) error) error) error {
	base := min(inputSize, template.MaxSize) * decodedSizeFactor
	attempt := func(reserved int) (outgrown bool, err error) {
		slot, err := h.reserveMemory(ctx, base+reserved)
		if err != nil {
			return false, err
		}
		defer slot.Release()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		err = work(ctx, func(used int) error {
			if used > reserved && !outgrown {
				reserved = min(used+memoryStep, template.MaxWork)
				if outgrown = !slot.Resize(int64(base + reserved)); outgrown {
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
