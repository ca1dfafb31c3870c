package stores

import (
	"context"
	"errors"
	"fmt"
	"time"

	"loggia/node/config"
	"loggia/transfer/repository"
)

const ownerCheckTimeout = 10 * time.Second

// CheckUnowned fails if a configured store belongs to a cluster. It writes nothing. A store that cannot be read only
// causes a warning: its identity file keeps a new cluster from using it later.
func (m *Manager) CheckUnowned(ctx context.Context) error {
	for _, c := range m.o.Stores {
		owner, err := m.readOwner(ctx, c)
		switch {
		case err == nil:
			return fmt.Errorf("store %s (%s) belongs to cluster %s", c.Name, location(c), owner.Cluster)
		case errors.Is(err, repository.ErrIdentityFormat):
			return fmt.Errorf("store %s (%s) belongs to a cluster: %w", c.Name, location(c), err)
		case !errors.Is(err, repository.ErrNoIdentity):
			m.o.Log.Warn("could not check whether the store belongs to an existing cluster", "store", c.Name, "error", err)
		}
	}
	return nil
}

func (m *Manager) readOwner(ctx context.Context, c config.Store) (repository.Identity, error) {
	s, err := m.dial(c, "")
	if err != nil {
		return repository.Identity{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, ownerCheckTimeout)
	defer cancel()
	return repository.ReadIdentity(ctx, s)
}
