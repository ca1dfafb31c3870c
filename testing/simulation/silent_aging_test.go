//go:build full

package simulation

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/transfer/serve/servetest"
)

// A version is defragmented, and further regions are filled from frames that its frame table lacks. All then lose data.
func TestDefragmentedReplicasRepairEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRot(t, 1)
		s.prepare()
		s.scatter("a", false)
		s.collectAll(false)
		s.awaitDefragmentation()
		s.require(s.try("a", "add all regions", func(ctx context.Context, cl *client.Client) error {
			all := v1.VersionPatch{TargetRegions: &[]v1.TargetRegion{{Name: "a"}, {Name: "b"}, {Name: "c"}}}
			_, err := cl.PatchVersion(ctx, "g", "i", s.versions[len(s.versions)-1].name, all, client.Precondition{})
			return err
		}))
		s.require(s.within(5*time.Minute, s.whole))
		s.damage()
		s.settle()
	})
}

// scatter publishes builds that each change one more part of a disk.
func (s *rot) scatter(home string, everywhere bool) {
	const builds = 7
	s.note("nightly builds in %s", home)
	d := servetest.Solid(s.r, 768<<10)
	for n := range builds {
		d = bytes.Clone(d)
		d[n*len(d)/builds]++
		if s.publish(d, home, everywhere) != nil {
			return
		}
	}
}

// nightlyBuilds scatters the latest version, and lets garbage collection rewrite it.
func (s *rot) nightlyBuilds() {
	s.scatter(oneOf(s, regions), true)
	if s.r.IntN(2) == 0 {
		s.misbehave()
	}
	s.collectAll(false)
}

// awaitDefragmentation fails unless some region's last collection has rewritten data.
func (s *rot) awaitDefragmentation() {
	s.require(s.within(time.Minute, func() error {
		return s.try("a", "", func(ctx context.Context, cl *client.Client) error {
			all, err := cl.Collections(ctx, "", "")
			if err == nil && !slices.ContainsFunc(all.Value, func(c v1.Collection) bool { return c.Defragmented > 0 }) {
				return errors.New("no region has defragmented")
			}
			return err
		})
	}))
}
