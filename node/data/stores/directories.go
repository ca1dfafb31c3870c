package stores

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"loggia/blobstore"
	"loggia/blobstore/filesystem"
	"loggia/internal/diskspace"
	"loggia/internal/failure"
	"loggia/node/config"
	"loggia/node/raftclient"
)

// mountInterval is the longest pause between checks whether a missing file system has been mounted.
const mountInterval = 5 * time.Second

var (
	errNotMounted = errors.New("the store is not mounted, or its directory was emptied")
	errRemounted  = errors.New("the store's directory was mounted again or replaced, so it is checked and reopened")
)

// directories holds the open filesystem stores by name. It closes those that are out of use, because an open directory
// keeps a file system from being unmounted, and XFS from being mounted again. It is safe for concurrent use.
type directories struct {
	byName sync.Map // of *directory
}

type directory struct {
	store *filesystem.Store
	lost  bool // it was seen to be missing; only the store's monitor uses this
}

// open opens an existing store, and closes the one that had its name. It never creates a store.
func (d *directories) open(c config.Store, space *diskspace.Meter) (blobstore.Store, error) {
	s, err := filesystem.Open(c.Path, filesystem.Options{Existing: true})
	if err != nil {
		return nil, err
	}
	d.close(c.Name)
	d.byName.Store(c.Name, &directory{store: s})
	if space == nil {
		return s, nil
	}
	return meteredStore{Store: s, dir: c.Path, space: space}, nil
}

func (d *directories) close(name string) {
	if held, ok := d.byName.LoadAndDelete(name); ok {
		_ = held.(*directory).store.Close() // it wrote nothing through these files
	}
}

// remounted reports whether a store's directory was replaced, or is back after it was missing. Even with the same
// inode number, it may then be another disk or an older copy. A store that is still missing reports itself unavailable.
func (d *directories) remounted(name string) bool {
	held, ok := d.byName.Load(name)
	if !ok {
		return false
	}
	dir := held.(*directory)
	err := dir.store.Check()
	if err == nil {
		return dir.lost
	}
	dir.lost = true
	_ = dir.store.Close() // again at every check, which is harmless
	return errors.Is(err, filesystem.ErrReplaced)
}

// createIfNew creates a filesystem store unless the cluster knows one of its name. The directory of a known store is
// left alone: it may be a mount point, and a file system cannot always be mounted on one that has files.
func (m *Manager) createIfNew(ctx context.Context, c config.Store) error {
	if m.o.State.View().StoreNamed(m.o.Region, c.Name) == nil { // this node's state may be behind
		if _, _, err := m.o.Reads.Barrier(ctx, raftclient.Strong); err != nil {
			return fmt.Errorf("check whether the store is new: %w", err)
		}
	}
	if m.o.State.View().StoreNamed(m.o.Region, c.Name) != nil {
		return m.nameConflict(errNotMounted, c)
	}
	s, err := filesystem.Open(c.Path, filesystem.Options{})
	if err != nil {
		return failure.Wrap(errors.New("its directory cannot be created"), err)
	}
	return s.Close()
}

// openOrCreate is open, except that it creates the directories of a new filesystem store.
func (m *Manager) openOrCreate(ctx context.Context, c config.Store) (*store, error) {
	s, err := m.open(ctx, c)
	if errors.Is(err, filesystem.ErrNoStore) {
		if err := m.createIfNew(ctx, c); err != nil {
			return nil, err
		}
		s, err = m.open(ctx, c)
	}
	if err == nil && c.Kind == "filesystem" && !s.abilities.ConditionalPut {
		m.o.Log.Warn("the store's file system has no hard links; let one node open a new store before the others",
			"store", c.Name)
	}
	return s, err
}
