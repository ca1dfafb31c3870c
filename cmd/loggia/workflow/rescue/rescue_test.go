package rescue

import (
	"bytes"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"loggia/blobstore"
	"loggia/blobstore/memory"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/node/data/catalog"
	"loggia/testing/harness/badindex"
	"loggia/testing/harness/faults"
	"loggia/transfer/pack"
	"loggia/transfer/pull"
	"loggia/transfer/repository"
	"loggia/transfer/serve/servetest"
)

const (
	someID = "aaaaaaaa-0000-4000-8000-000000000001"
	domain = gallery.Domain(someID)
)

var storeIDs = map[string]gallery.StoreID{"west": "bbbbbbbb-0000-4000-8000-000000000001", "east": "bbbbbbbb-0000-4000-8000-000000000002"}

// site is a region's store, whose catalog a test writes by hand.
type site struct {
	t      *testing.T
	name   string
	store  *faults.Store
	region *servetest.Region
	at     catalog.Position
}

func newSite(t *testing.T, name string) *site {
	s := &site{t: t, name: name, store: faults.New(memory.New(time.Now, 0)), at: catalog.Position{Generation: 1}}
	s.region = servetest.In(t, s.store, string(domain), 1)
	s.must(repository.WriteIdentity(t.Context(), s.store, repository.Identity{Region: name}))
	return s
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// version returns an entry of g/i that both sites have held.
func version(number string, change ...func(*catalog.Version)) catalog.Entry {
	v := &catalog.Version{Resource: catalog.Resource{Subscription: someID, Name: "g/i/" + number},
		Disks: []catalog.Disk{{LUN: gallery.LUNOS, Size: 512, Root: digest.Of([]byte(number)), Domain: domain,
			Stores: []gallery.StoreID{storeIDs["west"], storeIDs["east"]}}}}
	for _, c := range change {
		c(v)
	}
	return catalog.Entry{Version: v}
}

func revoked(v *catalog.Version)     { v.Revocation = &catalog.Revocation{Reason: "leak"} }
func softDeleted(v *catalog.Version) { v.Deleted = time.Unix(1, 0) }
func excluded(v *catalog.Version)    { v.ExcludeFromLatest = true }

func stable(numbers ...string) catalog.Entry {
	return catalog.Entry{Definition: &catalog.Definition{Resource: catalog.Resource{Subscription: someID, Name: "g/i"},
		Channels: []catalog.Channel{{Name: "stable", Versions: numbers}}}}
}

// write gives the site a complete catalog, and returns the keys of the entries.
func (s *site) write(index uint64, entries ...catalog.Entry) (keys []string) {
	s.at.Index = index
	var sums []catalog.Hash
	put := func(kind catalog.Kind, id, sum catalog.Hash, e catalog.Entry) {
		k := catalog.Key{Subject: catalog.Subject{Cluster: someID, Kind: kind, Domain: domain, ID: id}, Position: s.at, Sum: sum}
		object, err := catalog.Encode(k, e, nil)
		s.must(err)
		s.must(s.store.Put(s.t.Context(), k.String(), object))
		keys = append(keys, k.String())
		sums = append(sums, sum)
	}
	for _, e := range entries {
		if v := e.Version; v != nil {
			state := (&Version{Version: *v}).State()
			put(catalog.KindVersion, catalog.HashOf(string(v.Subscription), v.Name), catalog.HashOf(v.Name, state), e)
		} else {
			put(catalog.KindDefinition, catalog.Hash{}, catalog.HashOf(e.Definition.Channels[0].Versions...), e)
		}
	}
	head := catalog.Entry{Time: time.Unix(int64(index), 0), Head: &catalog.Head{Store: storeIDs[s.name], Region: gallery.RegionName(s.name)}}
	put(catalog.KindHead, catalog.Hash{}, catalog.HeadSum(sums), head)
	return keys
}

func (s *site) keys(kind string) (keys []string) {
	s.must(s.store.List(s.t.Context(), s.region.Repo.Keys.Prefix()+kind+"/", "", func(i blobstore.Info) error {
		keys = append(keys, i.Key)
		return nil
	}))
	return keys
}

// flip corrupts one byte of an object. A negative offset counts from its end.
func (s *site) flip(key string, offset int) {
	body, err := s.store.Get(s.t.Context(), key, 0, -1)
	s.must(err)
	b, err := io.ReadAll(body)
	s.must(errors.Join(err, body.Close()))
	b[(len(b)+offset)%len(b)] ^= 1
	s.must(s.store.Put(s.t.Context(), key, b))
}

func (s *site) remove(keys ...string) {
	for _, key := range keys {
		s.must(s.store.Delete(s.t.Context(), key))
	}
}

// open also asserts that nothing is written to the stores, or left in the temporary directory.
func open(t *testing.T, sites ...*site) *Rescue {
	t.Helper()
	o := Options{TempDir: t.TempDir()}
	var watched []*faults.Store
	for _, s := range sites {
		watched = append(watched, faults.New(s.store))
		o.Stores = append(o.Stores, Store{s.name, watched[len(watched)-1]})
	}
	r, err := Open(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		r.Close()
		left, _ := os.ReadDir(o.TempDir)
		wrote := slices.ContainsFunc(watched, func(s *faults.Store) bool { return s.Calls(faults.Put)+s.Calls(faults.Delete) > 0 })
		if wrote || len(left) > 0 {
			t.Errorf("wrote to a store: %v; left %v", wrote, left)
		}
	})
	return r
}

// resolves compares what a pull of g/i/SELECTOR would get with a version number or a kind of error.
func resolves(t *testing.T, r *Rescue, selector string, want any) {
	t.Helper()
	s, _ := gallery.ParseSelector(selector)
	v, _, err := r.Resolve("", "G/i", s)
	if err == nil {
		err = v.Check(Permit{})
	}
	kind, fails := want.(gallery.Kind)
	if fails && !errors.Is(err, kind) || !fails && (err != nil || v.Name != "g/i/"+want.(string)) {
		t.Errorf("%s: got %+v, %v; want %v", selector, v, err, want)
	}
}

func TestAliasesSkipWhatIsWithheld(t *testing.T) {
	west := newSite(t, "west")
	west.write(10, version("1.9.0"), version("1.10.0"), version("2.0.0", excluded), version("3.0.0", softDeleted),
		version("4.0.0", revoked), stable("5.0.0", "4.0.0", "1.9.0"))
	r := open(t, west)
	resolves(t, r, "latest", "1.10.0")
	resolves(t, r, "stable", "1.9.0")
	resolves(t, r, "2.00.0", "2.0.0")
	resolves(t, r, "3.0.0", gallery.ErrNotFound)
	resolves(t, r, "4.0.0", gallery.ErrRevoked)
	resolves(t, r, "5.0.0", gallery.ErrNotFound)
	resolves(t, r, "beta", gallery.ErrNotFound)
	if _, skipped, _ := r.Resolve("", "g/i", gallery.Selector{Channel: "stable"}); !slices.Equal(skipped, []string{"5.0.0"}) {
		t.Errorf("skipped %v", skipped)
	}
	if err := errors.Join(r.Versions[3].Check(Permit{Deleted: true}), r.Versions[4].Check(Permit{Revoked: true})); err != nil {
		t.Errorf("insisting: %v", err)
	}
	if c := r.Catalogs[0]; !c.Complete || c.Updated.Unix() != 10 || c.Region != "west" {
		t.Errorf("catalog: %+v", c)
	}
}

func TestNewestEntryWins(t *testing.T) {
	for name, newer := range map[string]catalog.Position{"index": {Generation: 1, Index: 60}, "generation": {Generation: 2, Index: 5}} {
		t.Run(name, func(t *testing.T) {
			west, east := newSite(t, "west"), newSite(t, "east")
			onlyWest := func(v *catalog.Version) { v.Disks[0].Stores = v.Disks[0].Stores[:1] }
			west.write(50, version("1.0.0", revoked), version("2.0.0"), version("3.0.0"), version("0.1.0", onlyWest), stable("3.0.0"))
			east.at = newer
			undone := func(v *catalog.Version) { v.RevocationUndone = 55 }
			east.write(newer.Index, version("1.0.0", undone), version("2.0.0", revoked), stable("1.0.0"))
			for _, r := range []*Rescue{open(t, west, east), open(t, east, west)} {
				resolves(t, r, "1.0.0", "1.0.0")
				resolves(t, r, "2.0.0", gallery.ErrRevoked)
				resolves(t, r, "3.0.0", gallery.ErrNotFound) // west has missed its deletion
				resolves(t, r, "0.1.0", "0.1.0")
				resolves(t, r, "latest", "1.0.0")
				resolves(t, r, "stable", "1.0.0")
			}
			resolves(t, open(t, west), "3.0.0", "3.0.0")
		})
	}
}

func TestDamagedEntries(t *testing.T) {
	west, east := newSite(t, "west"), newSite(t, "east")
	west.write(10, version("1.0.0"), version("2.0.0"), version("3.0.0"), stable("2.0.0", "1.0.0"))
	keys := east.write(20, version("1.0.0"), version("2.0.0", revoked), version("3.0.0"), stable("2.0.0", "1.0.0"))
	east.flip(keys[0], -5)
	east.flip(keys[1], -5)
	east.remove(keys[2])

	both := open(t, west, east)
	resolves(t, both, "1.0.0", "1.0.0")                 // west has the same entry
	resolves(t, both, "2.0.0", gallery.ErrVerification) // the damage hides its revocation
	resolves(t, both, "3.0.0", "3.0.0")                 // a lost entry is no deletion
	resolves(t, both, "stable", gallery.ErrVerification)
	if len(both.Damaged) != 1 || !both.Catalogs[0].Complete || both.Catalogs[1].Complete {
		t.Errorf("damaged: %v; catalogs: %+v", both.Damaged, both.Catalogs)
	}

	other := newSite(t, "east")
	other.flip(other.write(20, version("1.0.0"), version("2.0.0"), stable("2.0.0", "1.0.0"))[1], -5)
	alone := open(t, other)
	resolves(t, alone, "1.0.0", "1.0.0")
	for _, selector := range []string{"2.0.0", "latest", "stable"} {
		resolves(t, alone, selector, gallery.ErrVerification)
	}
}

func TestSameNameInTwoSubscriptions(t *testing.T) {
	const second = "cccccccc-0000-4000-8000-000000000002"
	west := newSite(t, "west")
	west.write(1, version("1.0.0"), version("2.0.0", func(v *catalog.Version) { v.Subscription = second }))
	r := open(t, west)
	if _, _, err := r.Resolve("", "g/i", gallery.Selector{}); err == nil || !strings.Contains(err.Error(), "--from-subscription") {
		t.Errorf("without a choice: %v", err)
	}
	if v, _, err := r.Resolve(someID, "g/i", gallery.Selector{}); err != nil || v.Name != "g/i/1.0.0" {
		t.Errorf("got %+v, %v", v, err)
	}
}

func readDisk(t *testing.T, r *Rescue, root digest.Digest) ([]byte, error) {
	disk, err := r.OpenDisk(t.Context(), catalog.Disk{Root: root, Domain: domain})
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	_, err = pull.Stream(t.Context(), disk, &out, pull.Options{Root: root, TempDir: t.TempDir()})
	return out.Bytes(), err
}

func TestEachChunkComesFromAnIntactCopy(t *testing.T) {
	content := servetest.Solid(servetest.Random(t), 2<<20)
	down := faults.Rule{Op: faults.Get, Err: blobstore.ErrUnavailable}
	denied := faults.Rule{Op: faults.Get, Contains: "/p/", Err: blobstore.ErrForbidden}
	for name, c := range map[string]struct {
		harm func(west, east *site)
		want error
	}{
		"no index":      {func(w, e *site) { w.remove(slices.Concat(w.keys("i"), w.keys("v"))...); e.remove(e.keys("p")...) }, nil},
		"bad index":     {func(w, e *site) { w.flip(w.keys("i")[0], 30); e.remove(e.keys("p")...) }, nil},
		"bad directory": {func(w, e *site) { w.flip(w.keys("p")[0], -30); e.remove(e.keys("p")...) }, nil},
		"trees and data apart": {func(w, e *site) {
			w.remove(w.keys("m")...)
			e.remove(slices.Concat(e.keys("p"), e.keys("i"))...)
		}, nil},
		"different frames":     {func(w, e *site) { w.flip(w.keys("p")[0], 0); e.flip(e.keys("p")[0], 700<<10) }, nil},
		"one store is down":    {func(w, e *site) { w.store.Add(down) }, nil},
		"intact nowhere":       {func(w, e *site) { w.flip(w.keys("p")[0], 0); e.remove(e.keys("p")...) }, gallery.ErrVerification},
		"no manifest":          {func(w, e *site) { w.remove(w.keys("m")...); e.remove(e.keys("m")...) }, gallery.ErrVerification},
		"denied packs":         {func(w, e *site) { w.store.Add(denied); e.remove(e.keys("m")...) }, nil},
		"denied is not lost":   {func(w, e *site) { w.store.Add(denied); e.remove(e.keys("p")...) }, gallery.ErrForbidden},
		"denied, and no index": {func(w, e *site) { w.store.Add(denied); w.remove(w.keys("i")...); e.remove(e.keys("p")...) }, gallery.ErrForbidden},
		"damage and an outage": {func(w, e *site) { w.flip(w.keys("p")[0], 0); e.store.Add(down) }, gallery.ErrUnavailable},
	} {
		t.Run(name, func(t *testing.T) {
			west, east := newSite(t, "west"), newSite(t, "east")
			root := west.region.Publish(content, servetest.Params()).Root
			east.region.Publish(content, servetest.Params())
			c.harm(west, east)
			got, err := readDisk(t, open(t, west, east), root)
			if !errors.Is(err, c.want) || err == nil && !bytes.Equal(got, content) {
				t.Errorf("got %d bytes, %v; want %v", len(got), err, c.want)
			}
		})
	}
}

func TestWrongIndexEntryIsRebuiltFromItsPack(t *testing.T) {
	content := servetest.Solid(servetest.Random(t), 128<<10)
	for name, change := range badindex.Changes {
		for _, kind := range []pack.Kind{pack.Data, pack.Nodes} {
			s := newSite(t, "west")
			root := s.region.Publish(content, servetest.Params()).Root
			badindex.Replace(t, s.region.Repo, s.region.Live[0], kind, change)
			if got, err := readDisk(t, open(t, s), root); err != nil || !bytes.Equal(got, content) {
				t.Errorf("%s of a pack of kind %c: got %d bytes, %v", name, kind, len(got), err)
			}
		}
	}
}

func TestDisksWithoutAnEntry(t *testing.T) {
	west, random := newSite(t, "west"), servetest.Random(t)
	nameless := servetest.Solid(random, 1<<20)
	root := west.region.Publish(nameless, servetest.Params()).Root
	named := west.region.Publish(servetest.Solid(random, 1<<20), servetest.Params()).Root
	west.write(1, version("1.0.0", revoked, func(v *catalog.Version) { v.Disks[0].Root = named }))
	for _, key := range []string{"0000", "aaaaaaaa/x/y", "probe-1/write", "zzzzz/zzzzz/zzzzz"} {
		west.must(west.store.Put(t.Context(), key, nil))
	}
	r := open(t, west)
	orphans, err := r.Orphans(t.Context())
	if err != nil || len(orphans) != 1 || orphans[0].Root != root || orphans[0].Size != 1<<20 || orphans[0].Written.IsZero() {
		t.Fatalf("got %+v, %v", orphans, err)
	}
	disk, owner, err := r.FindRoot(t.Context(), root.Short())
	if err != nil || owner != nil {
		t.Fatalf("got %+v, %v", owner, err)
	}
	if got, err := readDisk(t, r, disk.Root); !bytes.Equal(got, nameless) {
		t.Errorf("got %d bytes, %v", len(got), err)
	}
	if _, owner, err := r.FindRoot(t.Context(), named.String()); err != nil || !errors.Is(owner.Check(Permit{}), gallery.ErrRevoked) {
		t.Errorf("a root gets past a revocation: %+v, %v", owner, err)
	}
	disk.Size = 512
	if _, err := r.OpenDisk(t.Context(), disk); !errors.Is(err, gallery.ErrVerification) {
		t.Errorf("a wrong size: %v", err)
	}
}
