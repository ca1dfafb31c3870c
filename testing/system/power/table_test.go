//go:build full

package power

import (
	"context"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	v1 "loggia/api/v1"
	"loggia/internal/backoff"
	"loggia/transfer/serve/servetest"
)

// modelChunks are just enough that a node covers the segments of 3 models with a lookup table.
const modelChunks = 70 << 10

// The power fails while a node changes the lookup table of its index. Scrubs and garbage collection then rely on it.
func TestPowerCutsWhileTheIndexTableChanges(t *testing.T) {
	const region = "a"
	s := start(t, "")
	s.ok(region, "image", "create", "meta/models")
	rng := rand.New(rand.NewPCG(s.seed, 2))
	var serial uint32
	var acknowledged []string
	publish := func(ctx context.Context) error {
		serial++
		version := v1.Version{Gallery: "meta", Image: "models", Name: number(int(serial))}
		err := s.PublishModel(ctx, region, version, servetest.NewModel(serial, modelChunks))
		if err == nil {
			acknowledged = append(acknowledged, version.Name)
		}
		return err
	}

	for n := range *cuts {
		must(t, s.release(t.Context(), region, "all"))
		before := s.tableFiles(region)
		ctx, cancel := context.WithCancel(t.Context())
		var publisher sync.WaitGroup
		stop := func() {
			cancel()
			publisher.Wait()
		}
		t.Cleanup(stop)
		publisher.Go(func() {
			for backoff.Sleep(ctx, 100*time.Millisecond) == nil {
				if err := publish(ctx); err != nil {
					t.Logf("not acknowledged: %v", err)
				}
			}
		})
		s.awaitNewTableFile(region, before)
		_ = backoff.Sleep(ctx, time.Duration(n%3*rng.IntN(20))*time.Millisecond)
		t.Logf("cut %d with the table files %q", n+1, s.tableFiles(region))
		s.cut([]string{region})
		stop()

		s.restart([]string{region})
		s.check() // its scrub looks up every chunk of the models
		s.ok(region, "operator", "gc", "--region", region)
		s.check()
		for _, name := range acknowledged {
			s.ok(region, "wait", "meta/models/"+name)
		}
	}
	if len(acknowledged) == 0 {
		t.Error("no model was published")
	}
}

// tableFiles returns the names of a node's sorted runs, including those that it is writing.
func (s *system) tableFiles(region string) []string {
	files, err := filepath.Glob(filepath.Join(s.dir, region, "node", "cache", "*", "*", "*", "runs", "*"))
	must(s.t, err)
	for i, file := range files {
		files[i] = filepath.Base(file)
	}
	return files
}

func (s *system) awaitNewTableFile(region string, before []string) {
	ctx, cancel := context.WithTimeout(s.t.Context(), waitTimeout)
	defer cancel()
	for backoff.Sleep(ctx, 2*time.Millisecond) == nil {
		if slices.ContainsFunc(s.tableFiles(region), func(name string) bool { return !slices.Contains(before, name) }) {
			return
		}
	}
	s.t.Fatal("the node wrote no sorted run")
}
