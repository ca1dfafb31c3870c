package stores

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/semaphore"

	"loggia/blobstore"
	"loggia/blobstore/monitor"
	"loggia/blobstore/probe"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/node/config"
	"loggia/node/data/catalog"
	"loggia/node/raftclient"
	"loggia/transfer/repository"
)

// previousProbe returns the results with which a store is registered, or nil.
func (m *Manager) previousProbe(id gallery.StoreID) *probe.Abilities {
	var previous probe.Abilities
	if row := m.o.State.View().Store(id); row == nil || json.Unmarshal(row.Abilities, &previous) != nil {
		return nil
	}
	return &previous
}

// admit checks that a store belongs to this cluster, and gives it its id and monitor. A registered store passes even if
// its writes fail.
func (m *Manager) admit(ctx context.Context, c config.Store, s *store, cluster *gallery.Cluster) error {
	bare := s.store.bare
	have, err := repository.ReadIdentity(ctx, withBriefRetries(bare))
	if err != nil && !errors.Is(err, repository.ErrNoIdentity) {
		return err
	}
	s.id = gallery.StoreID(have.Store)
	ours := have.Cluster == string(cluster.ID) && have.Region == string(m.o.Region) && have.Generation <= cluster.Generation
	registered := ours && m.previousProbe(s.id) != nil

	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	if registered && have.Generation < cluster.Generation {
		have.Generation = cluster.Generation
		bare = &generationFirst{bare, semaphore.NewWeighted(1), func(ctx context.Context, to blobstore.Store) error {
			err := m.raiseGeneration(ctx, c.Name, to, have)
			if errors.Is(err, errInUse) {
				stop(err)
			}
			return err
		}}
	}
	s.store.monitor = monitor.New(bare, monitor.Options{
		IdentityKey: repository.IdentityKey,
		ProbeKey:    probeKey(m.o.Self, "write"),
		Metadata:    catalog.Prefix,
		Changed:     s.changed.Poke,
	})
	if registered {
		return s.store.monitor.CheckWrites(ctx)
	}
	s.id, err = m.identify(ctx, c, withBriefRetries(bare), cluster)
	return err
}

// settingsInterval is how often a bucket's settings are read again.
const settingsInterval = time.Minute

// watchSettings keeps the warnings about a bucket's settings current. It reports a change once it has seen it twice,
// since a failed request gives a warning too.
func (m *Manager) watchSettings(ctx context.Context, c config.Store, s *store) {
	advisor, ok := s.store.bare.(blobstore.Advisor)
	if !ok {
		return
	}
	seen := s.abilities.Warnings
	for pause := settingsInterval; backoff.Sleep(ctx, pause) == nil; {
		bounded, cancel := context.WithTimeout(ctx, identityTimeout)
		warnings := advisor.Warnings(bounded)
		cancel()
		pause = settingsInterval
		if s.store.monitor.Verdict().Suspect { // an outage says nothing about the settings
			continue
		}
		if !slices.Equal(warnings, seen) {
			seen = warnings
			pause = identityInterval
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
