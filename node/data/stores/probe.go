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

func (m *Manager) monitorOptions() monitor.Options {
	return monitor.Options{IdentityKey: repository.IdentityKey, ProbeKey: probeKey(m.o.Self, "write"), Metadata: catalog.Prefix}
}

// admission describes a store of this cluster before it enters service.
type admission struct {
	id         gallery.StoreID
	writes     *monitor.Fault
	generation *pendingGeneration // nil if the store had the current one
}

// admit checks that a store belongs to this cluster. A registered store passes even if its writes fail.
func (m *Manager) admit(ctx context.Context, c config.Store, bare blobstore.Store, cluster *gallery.Cluster) (admission, error) {
	have, err := repository.ReadIdentity(ctx, withBriefRetries(bare))
	if err != nil && !errors.Is(err, repository.ErrNoIdentity) {
		return admission{}, err
	}
	out := admission{id: gallery.StoreID(have.Store)}
	ours := have.Cluster == string(cluster.ID) && have.Region == string(m.o.Region) && have.Generation <= cluster.Generation
	if !ours || m.previousProbe(out.id) == nil {
		out.id, err = m.identify(ctx, c, withBriefRetries(bare), cluster)
		return out, err
	}

	checking, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	if have.Generation < cluster.Generation {
		have.Generation = cluster.Generation
		out.generation = &pendingGeneration{lock: semaphore.NewWeighted(1), write: func(ctx context.Context, s blobstore.Store) error {
			err := m.raiseGeneration(ctx, c.Name, s, have)
			if errors.Is(err, errInUse) {
				stop(err)
			}
			return err
		}}
	}
	out.writes, err = monitor.New(out.generation.guard(bare), m.monitorOptions()).CheckWrites(checking)
	return out, err
}

// probeStore tests a store and logs the warnings.
func (m *Manager) probeStore(ctx context.Context, name string, bare blobstore.Store, a admission) (probe.Abilities, error) {
	found, err := probe.Probe(ctx, bare, probe.Options{Now: time.Now, Previous: m.previousProbe(a.id), ReadOnly: a.writes != nil})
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
		warnings, err := bucketWarnings(ctx, s.store.bare)
		pause = settingsInterval
		if err != nil {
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

// bucketWarnings reads the bucket's settings. It fails during an outage.
func bucketWarnings(ctx context.Context, bare blobstore.Store) (warnings []string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, identityTimeout)
	defer cancel()
	if advisor, ok := bare.(blobstore.Advisor); ok {
		warnings = advisor.Warnings(ctx)
	}
	if len(warnings) == 0 {
		return nil, nil
	}
	_, err := repository.ReadIdentity(ctx, withBriefRetries(bare))
	return warnings, err
}
