package replication

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/controller/controllertest"
)

// release publishes a version that can become latest.
func (r *harness) release(n int) {
	r.T.Helper()
	r.AddDisk(n)
	r.Do(&command.VersionPut{Version: controllertest.Version(n, "a", "b")})
	time.Sleep(time.Second)
}

func TestAReturningRegionCopiesWhatAliasesNameFirst(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(*harness)
		want    []int
	}{
		"latest alone": {func(*harness) {}, []int{4}},
		"after more than a day": {func(r *harness) {
			r.Do(&command.ReplicaFail{Replica: r.Replica(4).Key, Final: true, Reason: gallery.ReasonUnreachable, Error: "offline"})
		}, []int{4}},
		"a channel too": {func(r *harness) {
			for _, n := range []int{1, 2} {
				r.Do(&command.ChannelSet{Image: controllertest.Image, Name: "stable", Version: new(controllertest.Version(n).Ref.Version)})
			}
		}, []int{2, 4}},
		"an excluded build is no step": {func(r *harness) { r.publish(5, gallery.PriorityNormal) }, []int{4, 5}},
		"a higher priority goes first": {func(r *harness) {
			v := controllertest.Version(1, "a", "b")
			v.Publishing.Priority = gallery.PriorityHigh
			r.Do(&command.VersionPut{Version: v})
		}, []int{1, 4}},
		"a failing release holds nothing back": {func(r *harness) {
			r.Do(&command.ReplicaFail{Replica: r.Replica(4).Key, Final: true, Reason: gallery.ReasonUnreachable, Error: "no source",
				NextRetry: time.Now().Add(time.Hour)})
		}, []int{1, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newHarness(t, 1)
				defer r.stop()
				for n := 1; n <= 4; n++ {
					r.release(n)
				}
				c.prepare(r)
				r.start(1)
				time.Sleep(2 * handoffDelay)
				r.wantClaims(1, c.want...)
			})
		})
	}
}

func TestANewReleaseStopsOnlyAReplicationThatHasNotBegun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newHarness(t, 1)
		defer r.stop()
		var behind sync.Once
		r.release(1)
		r.AddDisk(2)
		r.Before = func(c command.Command) {
			if _, ok := c.(*command.ReplicaClaim); ok {
				behind.Do(func() { r.Do(&command.VersionPut{Version: controllertest.Version(2, "a", "b")}) })
			}
		}
		r.start(1)
		time.Sleep(2 * handoffDelay)
		r.wantClaims(1, 2)
		r.release(3)
		time.Sleep(2 * handoffDelay)
		r.wantClaims(1, 2, 3)
	})
}
