package leader

import (
	"context"

	"loggia/fsm/command"
)

// unlessHeld skips a task that deletes data while expiry is held.
func (l *Leader) unlessHeld(task func(context.Context) error) func(context.Context) error {
	if l.o.ExpiryHeld == nil {
		return task
	}
	return func(ctx context.Context) error {
		if held, err := l.o.ExpiryHeld(ctx); held || err != nil {
			return err
		}
		return task(ctx)
	}
}

// purgeDeletedVersions ends the retention of soft-deleted versions.
func (l *Leader) purgeDeletedVersions(ctx context.Context) error {
	if v, _ := l.o.Watched(); len(v.ExpiredVersions(l.o.Now())) == 0 {
		return nil
	}
	return l.propose(ctx, &command.ExpireDeletedVersions{})
}

// expireActivity ends the retention of activity events.
func (l *Leader) expireActivity(ctx context.Context) error {
	v, _ := l.o.Watched()
	if segments, events := v.ExpiredActivity(l.o.Now()); len(segments)+len(events) == 0 {
		return nil
	}
	return l.propose(ctx, &command.ExpireActivity{})
}
