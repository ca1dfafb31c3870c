package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// lifecycle stops the components of a node in the reverse order of their start.
type lifecycle struct {
	log   *slog.Logger
	steps []step
}

type step struct {
	name string
	end  func(context.Context) error
}

// stopTimeout is how long each component may take to stop.
const stopTimeout = 10 * time.Second

// onStop registers the function that stops a component. Call it right after the component has started.
func (l *lifecycle) onStop(name string, end func(context.Context) error) {
	l.steps = append(l.steps, step{name, end})
}

// stop stops all registered components and joins their errors.
func (l *lifecycle) stop() error {
	var errs []error
	for i := len(l.steps) - 1; i >= 0; i-- {
		s := l.steps[i]
		ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
		began := time.Now()
		if err := s.end(ctx); err != nil {
			errs = append(errs, fmt.Errorf("end %s: %w", s.name, err))
		}
		cancel()
		l.log.Debug("ended", "part", s.name, "took", time.Since(began).Round(time.Millisecond))
	}
	l.steps = nil
	return errors.Join(errs...)
}

// halted holds the fatal error of a node, if it has had one.
type halted struct{ err atomic.Pointer[error] }

func (h *halted) set(err error) { h.err.CompareAndSwap(nil, &err) }

func (h *halted) get() error {
	if p := h.err.Load(); p != nil {
		return *p
	}
	return nil
}

// background starts the node's loops. On shutdown, they all stop before any component that they use.
func (n *Node) background(loops map[string]func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	var g errgroup.Group
	for name, loop := range loops {
		g.Go(func() error {
			err := loop(ctx)
			if err != nil && ctx.Err() == nil {
				n.log.Error("a node component stopped", "part", name, "error", err)
			}
			return nil
		})
	}
	n.life.onStop("loops", func(context.Context) error {
		cancel()
		return g.Wait()
	})
}
