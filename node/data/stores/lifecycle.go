package stores

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"loggia/blobstore/compose"
	"loggia/blobstore/retry"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/failure"
	"loggia/node/config"
	"loggia/transfer/repository"
)

const (
	// The backoff between attempts to bring a store into service.
	firstPause = time.Second
	lastPause  = time.Minute
	// identityInterval is how often an open store is checked for having been emptied, replaced or taken over.
	identityInterval = 5 * time.Second
	identityTimeout  = 30 * time.Second
)

var (
	errRemoved    = errors.New("the store was removed from the cluster")
	errOtherStore = errors.New("its location does not hold the store that the cluster knows")
	errReplaced   = fmt.Errorf("%s is gone or has changed: the store was emptied or replaced", repository.IdentityKey)
)

// serve keeps one configured store in service until ctx ends.
func (m *Manager) serve(ctx context.Context, c config.Store) {
	log := m.o.Log.With("store", c.Name)
	logMissing := rate.Sometimes{Interval: lastPause}
	for attempt := 0; ctx.Err() == nil; attempt++ {
		nameTaken := m.o.State.View().StoreNamed(m.o.Region, c.Name) != nil
		generation := generationOf(m.o.State.View())
		s, err := m.openOrCreate(ctx, c)
		if err == nil {
			err = m.operate(ctx, c, s)
		}
		if errors.Is(err, errRemoved) {
			log.Warn("store was removed from the cluster; delete it from the configuration, or a restart adds it again")
			m.setServed(c.Name, "")
			err = m.monitor(ctx, c.Name, s, false)
		}
		m.dirs.close(c.Name)
		if ctx.Err() != nil {
			return
		}

		if errors.Is(err, errReplaced) || errors.Is(err, errRemounted) {
			attempt = 0
		}
		pause := backoff.Policy{Base: firstPause, Max: lastPause}.Ceiling(attempt)
		m.note(c.Name, err)
		m.setServed(c.Name, "")

		if errors.Is(err, errInUse) { // a retry would take the store while its owner restarts
			log.Error("store is not in service", "error", err)
			return
		}
		if errors.Is(err, errNotMounted) {
			pause = min(pause, mountInterval)
			logMissing.Do(func() { log.Error("store is not in service", "error", err, "again", pause) })
		} else {
			log.Error("store is not in service", "error", err, "again", pause)
		}
		m.awaitRetry(ctx, c.Name, nameTaken, generation, pause)
	}
}

// awaitRetry waits for the backoff, or until a likely cause of the failure is gone: the store that held the name before
// the attempt is removed, or the node receives the state of a recovery.
func (m *Manager) awaitRetry(ctx context.Context, name string, nameTaken bool, generation uint64, pause time.Duration) {
	timeout := time.After(pause)
	for v := m.o.State.View(); !nameTaken || v.StoreNamed(m.o.Region, name) != nil; v = m.o.State.View() {
		if generationOf(v) != generation {
			return
		}
		select {
		case <-v.Changed():
		case <-v.Replaced():
		case <-timeout:
			return
		case <-ctx.Done():
			return
		}
	}
}

func generationOf(v *state.View) uint64 {
	if c := v.Cluster(); c != nil {
		return c.Generation
	}
	return 0
}

// operate registers an open store and serves it. It returns the reason why that ended.
func (m *Manager) operate(ctx context.Context, c config.Store, s *store) error {
	if other := m.setServed(c.Name, s.id); other != "" {
		return fmt.Errorf("it has the same %s as store %q; each store needs its own location", repository.IdentityKey, other)
	}
	m.inUse.Store(s.id, compose.Direct(s.store.bare, retry.Default())) // SeesProbe must not queue behind transfers
	defer func() {
		m.inUse.Delete(s.id)
		if ctx.Err() == nil {
			m.o.Withdraw(s.id)
		}
	}()
	written, err := m.readHistory(ctx, s)
	if err != nil {
		return err
	}
	if err := m.checkAgainstStart(c, s, written); err != nil {
		return err
	}
	var watcher sync.WaitGroup
	defer watcher.Wait()
	watching, stop := context.WithCancel(ctx)
	defer stop()
	watcher.Go(func() { s.store.Space.Run(watching) })
	watcher.Go(func() { s.store.monitor.Run(watching) })
	known := m.o.State.View().Store(s.id) != nil
	if known { // reads must not wait for a leader
		m.o.Ready(s.id, s.store)
	}
	if err := m.checkAgainstCluster(ctx, c, s, written); err != nil {
		return err
	}
	if err := m.registerWithRetry(ctx, c, s); err != nil {
		return err
	}
	if !known {
		m.o.Ready(s.id, s.store)
	}
	m.note(c.Name, nil)
	m.o.Log.Info("store in service", "store", c.Name, "id", s.id, "kind", c.Kind)

	watcher.Go(func() { m.reportHealth(watching, s) })
	watcher.Go(func() { m.watchSettings(watching, c, s) })
	watcher.Go(func() { m.renew(watching, c, s) })
	return m.monitor(ctx, c.Name, s, true)
}

// registerWithRetry returns once the cluster has accepted or rejected the store.
func (m *Manager) registerWithRetry(ctx context.Context, c config.Store, s *store) error {
	for {
		err := m.register(ctx, c, s)
		if err == nil || errors.Is(err, gallery.ErrImmutable) || errors.Is(err, gallery.ErrInvalid) {
			return err
		}
		if errors.Is(err, gallery.ErrConflict) {
			return m.nameConflict(errOtherStore, c)
		}
		m.note(c.Name, err)
		if backoff.Sleep(ctx, firstPause) != nil {
			return ctx.Err()
		}
	}
}

// nameConflict returns the error for a location that lacks the store that the cluster knows by the same name.
func (m *Manager) nameConflict(cause error, c config.Store) error {
	return failure.New(cause, fmt.Sprintf("%s does not hold the data of store %s/%s; check the location or mount, give a new store "+
		"another name, or run `loggia store remove %[2]s/%[3]s --lost` if the data is gone", location(c), m.o.Region, c.Name))
}

// monitor watches an open store until it can no longer be used, and returns the reason. It returns errReplaced if the
// location no longer holds the store. For a registered store, it also returns errRemoved if the store leaves the
// cluster state, errRemounted if its directory was mounted again, and a descriptive error if it turns out to have
// another owner.
func (m *Manager) monitor(ctx context.Context, name string, s *store, registered bool) error {
	tick := time.NewTicker(identityInterval)
	defer tick.Stop()
	generation := m.o.State.View().Cluster().Generation

	for {
		v := m.o.State.View()
		if registered && v.Store(s.id) == nil {
			if v.Cluster().Generation != generation {
				return errors.New("the cluster was recovered to a state without this store")
			}
			return errRemoved
		}

		select {
		case <-v.Changed():
		case <-v.Replaced():
		case <-tick.C:
			if err := m.refusal(name); err != nil {
				return err
			}
			remounted := m.dirs.remounted(name) // also releases the missing directory of a removed store
			if remounted && registered {
				return errRemounted
			}

			// The read has no retries. If it fails, the store's monitor repeats it.
			bounded, cancel := context.WithTimeout(ctx, identityTimeout)
			have, err := repository.ReadIdentity(bounded, s.store.monitor)
			cancel()
			cluster := m.o.State.View().Cluster()
			if err == nil && registered && (have.Cluster != string(cluster.ID) || have.Generation > cluster.Generation) {
				return m.ownerError(have, cluster)
			}
			if errors.Is(err, repository.ErrNoIdentity) || err == nil && have.Store != string(s.id) {
				return errReplaced
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
