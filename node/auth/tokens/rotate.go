package tokens

import (
	"context"
	"log/slog"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/controller/schedule"
	"loggia/node/raftclient"
)

// Rotator is the leader task that rotates the signing keys.
type Rotator struct {
	State  raftclient.State
	Writer raftclient.Writer
	Secret []byte // the cluster secret
	Log    *slog.Logger
}

// rotateEvery is how often the age of the keys is checked.
const rotateEvery = 10 * time.Minute

// Run creates and retires signing keys until ctx ends, which it must when the node loses leadership. It creates the
// first key as soon as the cluster is bootstrapped and its version supports signing keys.
func (r *Rotator) Run(ctx context.Context) error {
	return schedule.Reconciler{State: r.State, Step: func(ctx context.Context, v *state.View) time.Duration {
		wait := rotateEvery
		if c := v.Cluster(); c != nil && command.Needs(command.Header{}, &command.SigningKeyPut{}) <= c.Version {
			if err := r.step(ctx, v.SigningKeys()); err != nil && ctx.Err() == nil {
				r.Log.Warn("signing key rotation failed; retrying", "error", err)
				wait = time.Second
			}
		}
		return wait
	}}.Run(ctx)
}

func (r *Rotator) step(ctx context.Context, rows []*gallery.SigningKey) error {
	from, add, drop := Rotation(rows, time.Now())
	if add {
		k, err := NewSigningKey(r.Secret, from)
		if err != nil {
			return err
		}
		if err := commit(ctx, r.Writer, "keys", &command.SigningKeyPut{Key: k}); err != nil {
			return err
		}
		r.Log.Info("created a new token signing key", "key", k.ID, "from", from)
	}
	for _, id := range drop {
		if err := commit(ctx, r.Writer, "keys", &command.SigningKeyDelete{ID: id}); err != nil {
			return err
		}
		r.Log.Info("deleted a retired signing key", "key", id)
	}
	return nil
}
