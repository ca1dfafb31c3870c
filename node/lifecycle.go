package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"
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
