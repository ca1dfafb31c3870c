//go:build full

package simulation

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/client"
	"loggia/testing/harness/faults"
	"loggia/transfer/serve/servetest"
)

// A store with one version has one object of each kind, so no similar object can show that the store works.
func TestOnlyObjectOfItsKindLeavesItsStoreInService(t *testing.T) {
	for name, kind := range map[string]string{"tree pack": "m", "segment": "i"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newRot(t, 1)
				s.prepare()
				s.require(s.publish(servetest.Solid(s.r, 256<<10), "a", true))
				s.require(s.within(10*time.Minute, s.whole))

				s.spoilAll("b", kind, unreadableObject)
				s.restartIn("b")

				s.timeout = 5 * time.Minute
				s.require(s.try("b", "pull", func(ctx context.Context, cl *client.Client) error {
					return s.same(ctx, cl, s.versions[0])
				}))
				for end := time.Now().Add(2 * quickPeriod); time.Now().Before(end); <-time.After(10 * time.Second) {
					s.require(s.try("a", "", func(ctx context.Context, cl *client.Client) error {
						store, err := cl.Store(ctx, "b", "main")
						if err == nil && store.Label() != "ok" {
							return fmt.Errorf("b/main is %s: %s", store.Label(), store.Reason)
						}
						return err
					}))
				}
				s.require(s.publish(servetest.Solid(s.r, 256<<10), "b", true))
				s.require(s.within(20*time.Minute, s.whole))
			})
		})
	}
}

// A read that started over in another region would take twice as long, and the store would meanwhile be judged down.
func TestReadStaysWithSlowObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRot(t, 1)
		s.prepare()
		for range 3 {
			s.require(s.publish(servetest.Solid(s.r, 256<<10), "a", true))
		}
		s.require(s.within(10*time.Minute, s.whole))

		s.restartIn("b")
		s.regions["b"].store.Add(faults.Rule{Op: faults.Get, Contains: "/m/", Delay: 14 * time.Second})
		s.kill(s.nodes[0])
		s.kill(s.nodes[2])
		s.timeout = 20 * time.Second
		s.require(s.try("b", "pull", func(ctx context.Context, cl *client.Client) error {
			return s.same(ctx, cl, s.versions[0])
		}))
	})
}
