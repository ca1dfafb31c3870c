//go:build full

package simulation

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/transfer/chunk"
)

// The only replicas are defragmented, and the new packs are lost during the grace period.
func TestReplacementsAreLostBeforeTheSweep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRot(t, 1)
		s.homeOnly = true
		s.prepare()
		s.scatter("a", false)
		if s.loseReplacementsIn(s.o.stores[0], false); s.damaged == 0 {
			t.Fatal("the collection has written no pack")
		}
		if <-time.After(time.Minute); !t.Failed() {
			s.settle()
		}
	})
}

// phaseRequests are requests, each with the kind of its key, that are typical of the phases of a collection: mark, copy,
// write, list, index, commit, the end of the grace period, and delete.
var phaseRequests = []string{"get m", "get p", "put p", "list ", "put i", "put g", "get g", "delete p"}

// breakpoint holds up one request to a store.
type breakpoint struct {
	request string
	reached chan string // receives the key
	resume  chan struct{}
}

// pause waits if the store has a breakpoint for this request.
func (s *silentStore) pause(ctx context.Context, op, key string) {
	var b *breakpoint
	s.o.locked(func() {
		if s.breakpoint != nil && s.breakpoint.request == op+" "+kindOf(key) {
			b, s.breakpoint = s.breakpoint, nil
		}
	})
	if b == nil {
		return
	}
	b.reached <- key
	select {
	case <-b.resume:
	case <-ctx.Done():
	}
}

// collectUntil starts collections, and calls fault while the store holds up the next such request, if one comes.
func (s *rot) collectUntil(store *silentStore, request string, purge bool, fault func(key string)) {
	b := &breakpoint{request, make(chan string, 1), make(chan struct{})}
	defer close(b.resume)
	s.o.locked(func() { store.breakpoint = b })
	s.collectAll(purge)
	select {
	case key := <-b.reached:
		s.note("%s has reached %q", store.name, request)
		fault(key)
	case <-time.After(20 * time.Second):
	}
}

// strikeCollection causes a fault in a random phase of a collection that has work to do.
func (s *rot) strikeCollection() {
	store := oneOf(s, s.o.stores)
	s.scatter(store.name[:1], true)
	s.delete()
	faults := []func(){s.damage, s.damageIndex, s.misbehave, func() { s.restartIn(store.name[:1]) }, func() { s.fillFor(store) }}
	s.collectUntil(store, oneOf(s, phaseRequests), s.r.IntN(3) == 0, func(string) { oneOf(s, faults)() })
}

func (s *rot) loseReplacements() {
	store := oneOf(s, s.o.stores)
	s.scatter(store.name[:1], false)
	s.loseReplacementsIn(store, s.r.IntN(3) == 0)
}

// loseReplacementsIn truncates a collection's packs during its grace period, if their originals are intact.
func (s *rot) loseReplacementsIn(store *silentStore, purge bool) {
	var list string
	s.collectUntil(store, "put g", purge, func(key string) { list = key })
	if list == "" {
		return
	}
	<-time.After(3 * time.Second)
	s.o.locked(func() {
		var replacements []string
		originals := map[chunk.ID]bool{}
		for _, key := range slices.Sorted(maps.Keys(store.packs)) {
			if strings.Split(key, "/")[3] == strings.Split(list, "/")[3] {
				replacements = append(replacements, key)
			} else if store.repositoryOf(key) == store.repositoryOf(list) {
				store.eachCopy(key, func(id chunk.ID, intact bool) { originals[id] = originals[id] || intact })
			}
		}
		for _, key := range replacements {
			data := store.stored(key)
			survivable := len(data) > 0
			store.eachCopy(key, func(id chunk.ID, _ bool) { survivable = survivable && originals[id] })
			if survivable {
				s.note("FAULT: %s truncates a new pack", store.name)
				s.require(store.Store.Put(s.t.Context(), key, data[:s.r.IntN(len(data))]))
				s.damaged++
			}
		}
	})
}
