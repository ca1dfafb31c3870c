package stores

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"loggia/blobstore"
	"loggia/blobstore/probe"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/node/config"
	"loggia/node/raftclient"
	"loggia/transfer/repository"
)

// The pause between tests of a store's writes is 10% of the time for which they have failed, within these limits.
const (
	minTestPause = 5 * time.Second
	maxTestPause = time.Minute
	// A write that gets no response may hold a thread of the server, which reads need too.
	maxBlockedTestPause = 5 * time.Minute
)

// previousProbe returns the results with which a store is registered, or nil.
func (m *Manager) previousProbe(id gallery.StoreID) *probe.Abilities {
	var previous probe.Abilities
	if row := m.o.State.View().Store(id); row == nil || json.Unmarshal(row.Abilities, &previous) != nil {
		return nil
	}
	return &previous
}

// admit returns the id of a store of this cluster. A registered store passes even if its writes fail.
func (m *Manager) admit(ctx context.Context, c config.Store, g *writeGuard, cluster *gallery.Cluster) (gallery.StoreID, error) {
	have, err := repository.ReadIdentity(ctx, withBriefRetries(g.Store))
	if err != nil && !errors.Is(err, repository.ErrNoIdentity) {
		return "", err
	}
	id := gallery.StoreID(have.Store)
	ours := have.Cluster == string(cluster.ID) && have.Region == string(m.o.Region) && have.Generation <= cluster.Generation
	if ours && m.previousProbe(id) != nil {
		if have.Generation < cluster.Generation {
			have.Generation = cluster.Generation
			g.raiseGeneration = func(ctx context.Context, s blobstore.Store) error { return m.raiseGeneration(ctx, c.Name, s, have) }
		}
		if err := g.test(ctx); g.failed() == nil {
			return id, err
		}
		g.testDue.Poke()
		return id, nil
	}
	return m.identify(ctx, c, withBriefRetries(g.Store), cluster)
}

// probeStore tests a store and logs the warnings.
func (m *Manager) probeStore(ctx context.Context, name string, id gallery.StoreID, g *writeGuard) (probe.Abilities, error) {
	found, err := probe.Probe(ctx, g.Store, probe.Options{Now: time.Now, Previous: m.previousProbe(id), ReadOnly: g.failed() != nil})
	if err != nil {
		return found, err
	}
	for _, warning := range found.Warnings {
		m.o.Log.Warn("check the store's bucket settings", "store", name, "warning", warning)
	}
	return found, nil
}

// settingsInterval is how often a bucket's settings are read again.
const settingsInterval = time.Minute

// watchSettings keeps the warnings about a bucket's settings current. It reports a change once it has seen it twice,
// since a failed request gives a warning too.
func (m *Manager) watchSettings(ctx context.Context, c config.Store, s *store) {
	seen := s.abilities.Warnings
	for pause := settingsInterval; backoff.Sleep(ctx, pause) == nil; {
		warnings, err := bucketWarnings(ctx, s.writes)
		pause = settingsInterval
		if err != nil {
			continue
		}
		if !slices.Equal(warnings, seen) {
			seen = warnings
			pause = minTestPause
			continue
		}
		if slices.Equal(warnings, s.abilities.Warnings) {
			continue
		}
		// Registering a store that was removed meanwhile would add it again.
		if _, _, err := m.o.Reads.Barrier(ctx, raftclient.Strong); err == nil && m.o.State.View().Store(s.id) != nil {
			reported := s.abilities.Warnings
			s.abilities.Warnings = warnings
			if m.register(ctx, c, s) != nil {
				s.abilities.Warnings = reported
			}
		}
	}
}

// bucketWarnings reads the bucket's settings. It fails during an outage.
func bucketWarnings(ctx context.Context, g *writeGuard) (warnings []string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, identityTimeout)
	defer cancel()
	if advisor, ok := g.Store.(blobstore.Advisor); ok {
		warnings = advisor.Warnings(ctx)
	}
	if len(warnings) == 0 {
		return nil, nil
	}
	return warnings, g.tryRead(ctx)
}

// watchWrites tests a store's writes whenever one fails or is slow, and then until they work again.
func (m *Manager) watchWrites(ctx context.Context, name string, s *store) {
	for ctx.Err() == nil {
		select {
		case <-s.writes.testDue:
			s.changed.Poke() // real writes may have decided already, and the test takes a while
			m.awaitWrites(ctx, name, s)
			_ = backoff.Sleep(ctx, minTestPause)
		case <-ctx.Done():
		}
	}
}

// awaitWrites returns when a test write succeeds or ctx ends.
func (m *Manager) awaitWrites(ctx context.Context, name string, s *store) {
	var logged *writeFailure
	for began := time.Now(); s.writes.test(ctx) != nil; {
		failure := s.writes.failed()
		limit := maxTestPause
		if failure != nil && failure != logged {
			m.o.Log.Warn("the store serves only reads", "store", name, "error", failure.cause)
			logged = failure
		}
		if failure != nil && failure.blocked() {
			limit = maxBlockedTestPause
		}
		s.changed.Poke()
		if backoff.Sleep(ctx, min(max(time.Since(began)/10, minTestPause), limit)) != nil {
			return
		}
	}
	if logged != nil {
		m.o.Log.Info("the store accepts writes again", "store", name)
		s.store.Space.Check(ctx) // forgets the rejected writes
	}
	s.changed.Poke()
}
