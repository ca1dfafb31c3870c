package apply

import (
	"context"
	"errors"
	"fmt"

	"loggia/cmd/loggia/workflow/conditional"
	"loggia/gallery"
)

// Execute writes the changes of a plan, and marks those that are done. It stops at the first failure. A new plan then
// continues from there.
func (p *Plan) Execute(ctx context.Context) error {
	if p.err != nil {
		return p.err
	}
	for rest := p.steps; len(rest) > 0; {
		n := 1
		for n < len(rest) && compareSteps(rest[n], rest[0]) == 0 {
			n++
		}
		if err := forEach(ctx, rest[:n], func(st step) error { return p.s.run(ctx, st) }); err != nil {
			return err
		}
		rest = rest[n:]
	}
	return nil
}

func (s *session) run(ctx context.Context, st step) error {
	err := conditional.Retry(func() error { return s.write(ctx, st.write) })
	st.of.Done = err == nil && st.last
	st.of.Outputs = st.write.Outputs
	if err != nil {
		return fmt.Errorf("%s %s: %w", st.of.Action, st.of.address, explain(err))
	}
	return nil
}

// write reads the resource again and compares it with what the plan saw. The write is conditional on the etag of that
// read, if its API has etags.
func (s *session) write(ctx context.Context, c *Change) error {
	now, err := c.settings.get(ctx, s, c.address)
	if err != nil {
		return err
	}
	if now.settings != nil {
		_ = normalize(c.address, now.settings)
	}
	switch {
	case c.kind == kindAssignment: // has no settings, and its writes can be repeated
	case c.Action == Delete && now.settings == nil:
		return nil
	case (c.old == nil) != (now.settings == nil), c.old != nil && len(compare(c.old, now.settings)) > 0:
		if c.isDoneIn(now) {
			return nil
		}
		return errOutdated
	}
	if c.Action == Delete {
		return ignoreNotFound(c.settings.(remover).remove(ctx, s, c.address, now))
	}
	return c.settings.put(ctx, s, c, now)
}

// isDoneIn reports whether someone else has made the same change. A new principal does not count, because it would get
// the roles that the plan has for the one that this run creates.
func (c *Change) isDoneIn(now stored) bool {
	if c.Action == Delete || now.settings == nil || c.kind == kindPrincipal && c.Action == Create {
		return false
	}
	if c.old == nil {
		keepOmitted(c.settings, now.settings)
	}
	return len(compare(now.settings, c.settings)) == 0
}

// errOutdated means that a resource is no longer as the plan saw it. Unlike a new etag, that is not retried.
var errOutdated = errors.New("the plan is outdated")

func explain(err error) error {
	if errors.Is(err, errOutdated) || errors.Is(err, gallery.ErrPrecondition) && !errors.Is(err, gallery.ErrUnknownOutcome) {
		return refusef(gallery.ErrPrecondition, "", "someone changed it after the plan was made; run the command again")
	}
	return err
}
