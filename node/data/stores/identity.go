package stores

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"

	"loggia/blobstore"
	"loggia/blobstore/compose"
	"loggia/blobstore/filesystem"
	"loggia/blobstore/retry"
	"loggia/gallery"
	"loggia/internal/failure"
	"loggia/node/config"
	"loggia/node/raftclient"
	"loggia/transfer/repository"
)

// withBriefRetries wraps a store with a short retry policy. It is for requests that must fail quickly, and that the
// manager repeats anyway.
func withBriefRetries(bare blobstore.Store) blobstore.Store {
	return compose.Direct(bare, retry.Default().Brief())
}

// identify returns the id in a store's identity object, and creates that object if it is missing.
func (m *Manager) identify(ctx context.Context, c config.Store, s blobstore.Store, cluster *gallery.Cluster) (gallery.StoreID, error) {
	nameTaken := m.o.State.View().StoreNamed(m.o.Region, c.Name) != nil
	have, err := repository.ReadIdentity(ctx, s)
	if errors.Is(err, repository.ErrNoIdentity) {
		former, err := m.former(ctx, c, s)
		if err != nil {
			return "", err
		}
		if former == "" && nameTaken {
			return "", m.nameConflict(errOtherStore, c) // write nothing: this may be the mount point of a missing file system
		}

		want := repository.Identity{
			Cluster:    string(cluster.ID),
			Generation: cluster.Generation,
			Region:     string(m.o.Region),
			Store:      cmp.Or(string(former), uuid.NewString()),
		}
		if err := repository.WriteIdentity(ctx, s, want); err != nil && !errors.Is(err, repository.ErrIdentity) {
			return "", err
		}

		// Another node of the region may have written it first, so use what the store has.
		have, err = repository.ReadIdentity(ctx, s)
		if err != nil {
			return "", err
		}
	} else if err != nil {
		return "", err
	}

	if have.Cluster == string(cluster.ID) && have.Region == string(m.o.Region) && have.Generation < cluster.Generation {
		// The cluster was recovered after the identity was written. Writing the new generation locks out nodes whose
		// state is from before the recovery (C8).
		have.Generation = cluster.Generation
		if err := m.raiseGeneration(ctx, c.Name, s, have); err != nil {
			return "", err
		}
	}

	if have.Cluster != string(cluster.ID) || have.Region != string(m.o.Region) || have.Generation != cluster.Generation {
		return "", m.ownerError(have, cluster)
	}
	return gallery.StoreID(have.Store), nil
}

// ownerError returns the error for a store whose identity names another cluster, generation or region. The message has
// at most gallery.MaxLastError bytes.
func (m *Manager) ownerError(have repository.Identity, cluster *gallery.Cluster) error {
	if have.Cluster == string(cluster.ID) && have.Region == string(m.o.Region) {
		cause := fmt.Errorf("%w: a restored or recovered copy of this cluster has taken it over", repository.ErrIdentity)
		return failure.New(cause, fmt.Sprintf("%s says generation %d; this node has %d. "+
			"After `loggia operator recover` on another member, wait for this node to catch up. Otherwise stop the copy, and "+
			"follow \"Get a store back\" in docs/operations/recovery.md",
			repository.IdentityKey, have.Generation, cluster.Generation))
	}
	advice := "check the location or mount, and give each cluster and region a store of its own"
	if have.Cluster != string(cluster.ID) {
		advice += "; `loggia rescue` reads the store of a lost cluster"
	}
	return failure.New(repository.ErrIdentity, fmt.Sprintf("%s says cluster %s generation %d region %s; "+
		"this is cluster %s generation %d region %s; %s",
		repository.IdentityKey, have.Cluster, have.Generation, have.Region,
		cluster.ID, cluster.Generation, m.o.Region, advice))
}

// former returns the id that a store had before it lost its identity object, or "" for a new store. It recognizes the
// store by its segments, which the cluster state lists and no two stores share.
func (m *Manager) former(ctx context.Context, c config.Store, s blobstore.Store) (gallery.StoreID, error) {
	if _, _, err := m.o.Reads.Barrier(ctx, raftclient.Strong); err != nil {
		return "", fmt.Errorf("check whether the store is new: %w", err)
	}
	v := m.o.State.View()
	for _, row := range v.Stores(m.o.Region) {
		if row.Location != location(c) {
			continue
		}
		for _, r := range v.RepositoriesOfStore(row.ID) {
			keys, err := repository.NewKeys(string(r.Key.Domain), r.Key.Slot)
			if err != nil || len(r.Segments) == 0 {
				continue
			}
			switch _, err := s.Stat(ctx, keys.Segment(r.Segments[0].Epoch, r.Segments[0].ID)); {
			case err == nil:
				m.o.Log.Warn("the store's identity file was missing; rewriting it",
					"store", c.Name, "id", row.ID, "key", repository.IdentityKey)
				return row.ID, nil
			case !errors.Is(err, blobstore.ErrNotFound):
				return "", err
			}
		}
	}
	return "", nil
}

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
	defer m.dirs.close(c.Name)
	s, err := m.dial(c, nil)
	if errors.Is(err, filesystem.ErrNoStore) {
		return repository.Identity{}, repository.ErrNoIdentity
	}
	if err != nil {
		return repository.Identity{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, ownerCheckTimeout)
	defer cancel()
	return repository.ReadIdentity(ctx, withBriefRetries(s))
}
