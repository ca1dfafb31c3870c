package rescue

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/node/data/catalog"
)

// catalogOf writes a catalog as a node does, with a definition for each image and with groups in its head.
type catalogOf struct {
	at       catalog.Position
	entries  []catalog.Entry
	recovery *catalog.Recovery // its Kept is filled in from kept
	kept     []catalog.Key
	legacy   bool // the head of release 0.7.0
}

func (s *site) put(c catalogOf) (keys []catalog.Key) {
	put := func(kind catalog.Kind, id, sum catalog.Hash, e catalog.Entry) catalog.Key {
		k := catalog.Key{Subject: catalog.Subject{Cluster: someID, Kind: kind, Domain: domain, ID: id}, Position: c.at, Sum: sum}
		e.Time = time.Unix(int64(c.at.Index), 0)
		object, err := catalog.Encode(k, e, nil)
		s.must(err)
		s.must(s.store.Put(s.t.Context(), k.String(), object))
		keys = append(keys, k)
		return k
	}
	var all []catalog.Hash
	sums := map[string][]catalog.Hash{}
	for _, e := range c.entries {
		text, _ := json.Marshal(e)
		sum := catalog.HashOf(string(text))
		if e.Version != nil {
			put(catalog.KindVersion, catalog.HashOf(e.Version.Name, e.Version.Created.String()), sum, e)
			sums[e.Version.Parent()] = append(sums[e.Version.Parent()], sum)
		} else {
			put(catalog.KindDefinition, catalog.HashOf(e.Definition.Name), sum, e)
			sums[e.Definition.Name] = append(sums[e.Definition.Name], sum)
		}
		all = append(all, sum)
	}

	head := &catalog.Head{Store: storeIDs[s.name], Region: gallery.RegionName(s.name), Recovery: c.recovery}
	var groups []catalog.Group
	for name, some := range sums {
		groups = append(groups, catalog.NewGroup(catalog.HashOf(name), catalog.Hash{}, some))
	}
	if !c.legacy {
		head.Groups = catalog.PackGroups(groups)
	}
	if c.recovery != nil {
		c.recovery.Kept, c.recovery.KeptCount = catalog.KeptSum(c.kept), len(c.kept)
	}
	put(catalog.KindHead, catalog.Hash{}, catalog.HeadSum(all), catalog.Entry{Head: head})
	return keys
}

func (s *site) drop(keys ...catalog.Key) {
	for _, k := range keys {
		s.remove(k.String())
	}
}

func at(generation, index uint64) catalog.Position {
	return catalog.Position{Generation: generation, Index: index}
}

// recoveredAt describes a recovery from the state with an index, which the tests also use as its time.
func recoveredAt(index int64) *catalog.Recovery { return &catalog.Recovery{Time: time.Unix(index, 0)} }

func entries(e ...catalog.Entry) []catalog.Entry { return e }

// ofOther moves an entry to the definition g/other.
func ofOther(e catalog.Entry) catalog.Entry {
	if e.Version != nil {
		e.Version.Name = strings.Replace(e.Version.Name, "g/i/", "g/other/", 1)
	} else {
		e.Definition.Name = "g/other"
	}
	return e
}

func movedOn(index int64, e catalog.Entry) catalog.Entry {
	e.Definition.Channels[0].Moved = time.Unix(index, 0)
	return e
}

func TestOnlyALaterUndoBeatsARevocation(t *testing.T) {
	for undoneAt, want := range map[uint64]any{0: gallery.ErrRevoked, 40: gallery.ErrRevoked, 120: "1.0.0"} {
		west, east := newSite(t, "west"), newSite(t, "east")
		east.put(catalogOf{at: at(1, 60), entries: entries(version("1.0.0", revoked), stable())})
		undone := func(v *catalog.Version) { v.RevocationUndone = undoneAt }
		west.put(catalogOf{at: at(100, 130), entries: entries(version("1.0.0", undone), stable())})
		resolves(t, open(t, west, east), "1.0.0", want)
		resolves(t, open(t, east, west), "1.0.0", want)
	}
}

func TestLaterEntriesBeatThoseOfTheRecoveredCluster(t *testing.T) {
	reused := func(v *catalog.Version) { v.Created, v.Disks[0].Root = time.Unix(55, 0), digest.Of([]byte("new")) }
	west := newSite(t, "west")
	later := west.put(catalogOf{at: at(1, 60), entries: entries(version("1.0.0", reused), version("2.0.0"),
		version("3.0.0", softDeleted), movedOn(58, stable("2.0.0")))})
	west.drop(later[4])
	recovery := recoveredAt(50)
	recovery.Dropped = []catalog.Hash{catalog.HashOf("g/i/4.0.0", time.Time{}.String())}
	restored := catalogOf{at: at(100, 110), recovery: recovery, kept: later[:4],
		entries: entries(version("1.0.0"), version("3.0.0"), version("4.0.0"), movedOn(40, stable("4.0.0")))}
	current := west.put(restored)

	r := open(t, west)
	resolves(t, r, "stable", "2.0.0")
	resolves(t, r, "latest", "2.0.0")
	resolves(t, r, "3.0.0", gallery.ErrNotFound)
	resolves(t, r, "4.0.0", gallery.ErrNotFound)
	if root := r.Versions[0].Disks[0].Root; root != digest.Of([]byte("new")) {
		t.Errorf("the number that was used again has the root %s", root)
	}

	west.drop(current...)
	restored.entries[3] = movedOn(105, stable("1.0.0"))
	west.put(restored)
	resolves(t, open(t, west), "stable", "1.0.0")

	west.drop(later[1]) // a copy that lacks a later entry
	resolves(t, open(t, west), "latest", gallery.ErrVerification)
}

func TestCopyDoesNotReviveAnEntryFromBeforeARecovery(t *testing.T) {
	west := newSite(t, "west")
	west.put(catalogOf{at: at(1, 60), entries: entries(version("1.0.0"), version("2.0.0"), stable(), ofOther(version("1.0.0")), ofOther(stable()))})
	west.put(catalogOf{at: at(100, 150), recovery: recoveredAt(50),
		entries: entries(version("1.0.0"), stable(), ofOther(version("1.0.0")), ofOther(stable()))})
	r := open(t, west)
	resolves(t, r, "latest", gallery.ErrVerification)
	if _, _, err := r.Resolve("", "g/other", gallery.Selector{}); err != nil {
		t.Error(err)
	}
}

func TestIncompleteCatalogPutsOnlyItsDefinitionsInDoubt(t *testing.T) {
	before := entries(version("1.0.0"), version("2.0.0"), stable("2.0.0", "1.0.0"), ofOther(version("1.0.0")), ofOther(stable()))
	for name, c := range map[string]struct {
		legacy, otherInDoubt bool
		harm                 func(s *site, old []catalog.Key, legacy bool)
	}{
		"a copy never deletes": {harm: neverDeletes},
		"a copy lacks a revocation": {harm: func(s *site, old []catalog.Key, _ bool) {
			keys := s.put(catalogOf{at: at(1, 20), entries: slices.Concat(entries(version("2.0.0", revoked)), before[:1], before[2:])})
			s.drop(keys[:len(keys)-1]...)
		}},
		"a copy lacks a version":     {harm: func(s *site, old []catalog.Key, _ bool) { s.drop(old[1]) }},
		"a copy lacks a definition":  {harm: func(s *site, old []catalog.Key, _ bool) { s.drop(old[2]) }},
		"a node died":                {harm: diesBeforeTheHead},
		"a node of 0.7.0 died":       {harm: diesBeforeTheHead, legacy: true},
		"a copy of 0.7.0 is unclear": {harm: neverDeletes, legacy: true, otherInDoubt: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			west := newSite(t, "west")
			c.harm(west, west.put(catalogOf{at: at(1, 10), entries: before, legacy: c.legacy}), c.legacy)
			r := open(t, west)
			resolves(t, r, "latest", gallery.ErrVerification)
			resolves(t, r, "stable", gallery.ErrVerification)
			resolves(t, r, "1.0.0", "1.0.0")
			if _, _, err := r.Resolve("", "g/other", gallery.Selector{}); (err != nil) != c.otherInDoubt {
				t.Errorf("the other definition: %v", err)
			}
			r.AllowIncomplete = true
			if _, _, err := r.Resolve("", "g/i", gallery.Selector{}); err != nil {
				t.Errorf("insisting: %v", err)
			}

			east := newSite(t, "east")
			east.put(catalogOf{at: at(1, 30), entries: slices.Concat(before[:1], before[2:])})
			resolves(t, open(t, west, east), "latest", "1.0.0")
		})
	}
}

// neverDeletes adds the head of a later catalog without version 2.0.0.
func neverDeletes(s *site, _ []catalog.Key, legacy bool) {
	keys := s.put(catalogOf{at: at(1, 20), legacy: legacy,
		entries: entries(version("1.0.0"), stable("2.0.0", "1.0.0"), ofOther(version("1.0.0")), ofOther(stable()))})
	s.drop(keys[:len(keys)-1]...)
}

func diesBeforeTheHead(s *site, old []catalog.Key, _ bool) {
	keys := s.put(catalogOf{at: at(1, 20), entries: entries(version("2.0.0", revoked))})
	s.drop(keys[1], old[1])
}

func TestMissingDefinitionIsAGap(t *testing.T) {
	t.Parallel()
	west := newSite(t, "west")
	keys := west.put(catalogOf{at: at(1, 10), entries: entries(version("1.0.0"), stable(), ofOther(version("1.0.0")), ofOther(stable()))})
	west.drop(keys[2:4]...)
	r := open(t, west)
	resolves(t, r, "latest", "1.0.0")
	if r.gapIn(gallery.GalleryRef{}) == nil {
		t.Error("an import would report success")
	}
}

func TestLatestIsThatOfTheFirstRegion(t *testing.T) {
	in := func(names ...string) func(*catalog.Version) {
		return func(v *catalog.Version) {
			v.Disks[0].Stores = nil
			for _, name := range names {
				v.Regions = append(v.Regions, catalog.Region{Name: gallery.RegionName(name)})
				v.Disks[0].Stores = append(v.Disks[0].Stores, storeIDs[name])
			}
		}
	}
	kept := func(v *catalog.Version) { v.Regions = v.Regions[1:] } // west has only the data of its removed replica
	west, east := newSite(t, "west"), newSite(t, "east")
	common := entries(version("1.0.0", in("west", "east")), version("2.0.0", in("west", "east"), kept), stable("3.0.0", "1.0.0"))
	west.put(catalogOf{at: at(1, 10), entries: common})
	east.put(catalogOf{at: at(1, 10), entries: append(common, version("3.0.0", in("east")))})
	for _, selector := range []string{"latest", "stable"} {
		resolves(t, open(t, west, east), selector, "1.0.0")
		resolves(t, open(t, east, west), selector, "3.0.0")
	}
}

func TestLatestDoesNotPassOverAnEncryptedVersion(t *testing.T) {
	encrypted := gallery.EncryptedDomain(someID, someID)
	for _, c := range []struct {
		listed, legacy bool
		want           any
	}{{true, false, gallery.ErrKeyUnavailable}, {false, true, gallery.ErrKeyUnavailable}, {false, false, "1.0.0"}} {
		west, definition := newSite(t, "west"), stable()
		if c.listed {
			definition.Definition.EncryptedDomains = []gallery.Domain{encrypted}
		}
		west.put(catalogOf{at: at(2, 10), entries: entries(version("1.0.0"), definition), legacy: c.legacy})
		sealed := catalog.Key{Subject: catalog.Subject{Cluster: someID, Kind: catalog.KindVersion, Domain: encrypted}, Position: at(1, 5)}
		west.must(west.store.Put(t.Context(), sealed.String(), nil))
		resolves(t, open(t, west), "latest", c.want)
	}
}

// The entries of generation 100 were kept by a further recovery, so no head records its own.
func TestLaterSettingsAndChannelsBeatThoseOfAnAbandonedRestore(t *testing.T) {
	restored := entries(version("1.0.0"), version("2.0.0"), movedOn(40, stable("2.0.0")))
	for i := range restored {
		restored[i].Recovered, restored[i].Changed = time.Unix(50, 0), time.Unix(40, 0)
	}
	excluded := version("2.0.0", func(v *catalog.Version) { v.ExcludeFromLatest = true })
	west, east := newSite(t, "west"), newSite(t, "east")
	west.put(catalogOf{at: at(100, 130), entries: restored})
	east.put(catalogOf{at: at(1, 60), entries: entries(version("1.0.0"), excluded, movedOn(58, stable("1.0.0")))})
	resolves(t, open(t, west, east), "latest", "1.0.0")
	resolves(t, open(t, west, east), "stable", "1.0.0")
}
