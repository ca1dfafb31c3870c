//go:build full

package simulation

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"loggia/testing/harness/seeded"
)

func init() {
	register(operation{"boot a copy of a node", 1, (*sim).bootCopy}, operation{"restart a removed node", 1, (*sim).restartRemoved})
}

func (s *sim) bootCopy() {
	s.awaitCalm()
	m := s.nodeIn()
	s.note("FAULT: a copy of %s boots", m.name)
	if twin := s.cloneMachine(m); s.tryStart(twin) == nil {
		s.violate(agreed, "a copy of %s runs beside it", m.name)
	}
	s.checkNodesAgree()
}

// restartRemoved replaces a node, and then boots the old one from before its removal.
func (s *sim) restartRemoved() {
	if len(s.nodes) == 1 {
		return
	}
	s.audit()
	m := pick(s, s.nodes[1:])
	old := s.cloneMachine(m)
	s.removeNode(m, s.nodes[0])
	s.kill(m)
	s.require(os.RemoveAll(m.conf.Data))
	s.join(m)
	s.awaitNodes()
	s.note("FAULT: the former %s returns", m.name)
	if s.tryStart(old) == nil {
		s.violate(agreed, "the removed node %s runs", m.name)
	}
	s.audit()
}

// TestRevertOfAnyNodes reverts a random set of nodes, each to a random moment before a revocation, a publish and a key
// rotation. The cluster either heals or stops, and after the runbook it has all of those changes. LOGGIA_SEED is the first
// seed, and LOGGIA_SEEDS the number of seeds.
func TestRevertOfAnyNodes(t *testing.T) {
	first := seeded.Seed(t)
	for i := range setting(t, "LOGGIA_SEEDS", 2) {
		seed := first + uint64(i)
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Logf("to repeat: LOGGIA_SEED=%d LOGGIA_SEEDS=1 go test -tags full -run TestRevertOfAnyNodes ./testing/simulation", seed)
			synctest.Test(t, func(t *testing.T) { revertAnyNodes(t, seed) })
		})
	}
}

func revertAnyNodes(t *testing.T, seed uint64) {
	<-time.After(time.Until(time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC))) // generations derive from the time since 2026
	s := &sim{rand: rand.New(rand.NewPCG(seed, 3)), model: model{}, sessions: map[sessionKey]*session{}}
	s.cluster = found(t, seed, pick(s, topologies)...)
	defer s.disconnect()
	s.createTenants()
	private := all(s, func(g galleryState) bool { return g.name == "private" })[0]
	publishNew := func(encrypted bool) version {
		v := s.newVersion(private, "os", s.regionNames()[0], s.uniqueData())
		v.encrypted, v.regions = encrypted, s.regionNames()
		s.publishVersion(v)
		return v
	}
	publishNew(true)
	bad := publishNew(false)
	s.audit()

	var reverted []*machine
	var reverts []func()
	for i, n := range s.rand.Perm(len(s.nodes)) {
		m := s.nodes[n]
		if i > 0 && s.oneIn(4) {
			continue
		}
		cold := s.oneIn(3)
		if cold {
			s.stop(m)
		}
		reverted, reverts = append(reverted, m), append(reverts, s.snapshotDisks(m))
		if cold {
			s.start(m)
			s.awaitNodes()
		}
		if s.oneIn(2) {
			publishNew(s.oneIn(2))
		}
	}
	if !s.revoke(bad) {
		t.Fatal("the revocation has failed")
	}
	publishNew(false)
	s.retireKeys(s.regionNames()[0])
	rescued := s.rescueEverything()
	catalogs := map[string]map[string]string{}
	for _, region := range s.regionNames() {
		catalogs[region] = s.catalogIn(region)
	}

	s.disconnect()
	s.powerOff(reverted...)
	checkWithheld := func() {
		for _, m := range s.nodes {
			if m.Node != nil && s.attempt(s.ownPull(bad), bad.content, m) == nil {
				s.violate(staysRevoked, "%s serves %s", m.name, bad)
			}
		}
	}
	for i, m := range reverted {
		s.note("FAULT: %s is reverted", m.name)
		reverts[i]()
		s.boot(m)
		s.supervise(time.Duration(s.rand.IntN(8))*time.Second, s.nodes...)
		checkWithheld()
	}
	s.supervise(time.Minute, s.nodes...)
	checkWithheld()

	if slices.ContainsFunc(s.nodes, func(m *machine) bool { return m.fence() != "" }) {
		for _, m := range s.nodes {
			if m.fence() != "" && !slices.Contains(reverted, m) {
				s.violate(agreed, "%s has the newest state, and is fenced: %s", m.name, m.fence())
			}
		}
		for region := range maps.Keys(catalogs) {
			s.checkCatalogKept(region, catalogs[region])
		}
		s.recoverFenced()
		s.must(s.operator, "turn GC on", func(ctx context.Context, c *session) error { return c.SwitchCollection(ctx, false) })
		<-time.After(time.Minute)
		s.checkStillRescuable(rescued)
		s.takeOver()
		<-time.After(time.Minute)
	}
	s.awaitNodes()
	checkWithheld()
	for _, v := range all(s, version.intact) {
		s.checkTakenOver(v)
	}
	s.checkStillRescuable(rescued)
}
