package stores

import (
	"fmt"
	"maps"
	"slices"

	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/failure"
	"loggia/internal/printable"
	nodehealth "loggia/node/health"
	"loggia/node/raftclient"
	"loggia/transfer/collect"
)

// IndexHealth reports the problems of the indexes of a node's stores, and of its copies of them.
type IndexHealth struct {
	Self   gallery.NodeID
	Region gallery.RegionName
	State  raftclient.State
	Repos  *RepositoryCache
}

// Problems implements health.Source.
func (h IndexHealth) Problems() []v1.Problem {
	return slices.Concat(h.nearLimit(), h.nearCollectionLimit(), h.ofCache())
}

// nearCollectionLimit names each store once in which garbage may arise faster than scheduled runs delete it.
func (h IndexHealth) nearCollectionLimit() (out []v1.Problem) {
	v := h.State.View()
	for _, store := range v.Stores(h.Region) {
		for _, row := range v.RepositoriesOfStore(store.ID) {
			detail := collectionLoad(row.Last)
			if detail == "" {
				continue
			}
			out = append(out, nodehealth.GCLimit.New(v1.Problem{
				Subject: store.Path(),
				Store:   store.Path(),
				Region:  string(h.Region),
				Detail:  "the last garbage collection " + detail,
				Advice: "After one large deletion, wait for the next runs. If this persists, shorten collection.period, " +
					"or run: loggia operator gc --region " + string(h.Region),
			}))
			break
		}
	}
	return out
}

// maxCompacted is how many bytes of full packs one garbage collection can compact.
const maxCompacted = 512 << 30

// collectionLoad describes a run that has used 80% of a limit, and returns "" for any other. A purge reports by itself
// what it has left.
func collectionLoad(last *gallery.Collection) string {
	switch {
	case last == nil || last.State == gallery.CollectionStopped || last.Unerased != "":
		return ""
	case last.More:
		return "reached a limit of one run, and left garbage to the next"
	case last.GarbageObjects*5 >= collect.MaxKeys*4:
		return fmt.Sprintf("found %d objects to delete, and one run deletes at most %d", last.GarbageObjects, collect.MaxKeys)
	case last.Compacted*5 >= maxCompacted*4:
		return fmt.Sprintf("compacted %d GiB, and one run compacts at most %d", last.Compacted>>30, maxCompacted>>30)
	}
	return ""
}

func (h IndexHealth) nearLimit() (out []v1.Problem) {
	v := h.State.View()
	for _, store := range v.Stores(h.Region) {
		for _, row := range v.RepositoriesOfStore(store.ID) {
			needed, limit := segmentUse(h.State, row)
			if needed*5 < limit*4 {
				continue
			}
			out = append(out, nodehealth.IndexLarge.New(v1.Problem{
				Subject: store.Path(),
				Store:   store.Path(),
				Region:  string(h.Region),
				Detail:  fmt.Sprintf("an index needs %d of at most %d segments, and then takes no more data", needed, limit),
				Advice:  "To make room, " + segmentAdvice(limit) + ".",
			}, fmt.Sprint(row.Key)))
		}
	}
	return out
}

func (h IndexHealth) ofCache() (out []v1.Problem) {
	v := h.State.View()
	self := v.Node(h.Self)
	if self == nil {
		return nil
	}
	node := printable.Node(self.Address, self.Region)
	var failed error
	var used int64
	for _, r := range h.Repos.open() {
		used += indexSize(v.Repository(r.key))
		if err := r.IndexErr(); err != nil {
			failed = err
		}
		store := v.Store(r.key.Store)
		if p, loading := h.Repos.progress(r); loading && store != nil {
			out = append(out, nodehealth.IndexLoading.New(v1.Problem{
				Subject: self.Address,
				Node:    self.Address,
				Region:  string(h.Region),
				Detail:  fmt.Sprintf("node %s %s of store %s", node, p, store.Path()),
				Advice:  "Wait. Until then, other nodes take its work, or that work waits.",
			}, fmt.Sprint(r.key)))
		}
	}
	room, known := h.Repos.indexes.Room(h.Repos.o.Cache)
	sidelined := room < minIndexRoom && h.Repos.SubstituteForAll() != "" // it may never have tried to write
	var detail string
	if failed != nil {
		detail = "cannot write to its index cache: " + failure.Detailed(failed)
	} else if known && (used > 4*room || sidelined) {
		detail = fmt.Sprintf("has %d MiB of segments in its index cache, and room for only %d MiB more", used>>20, room>>20)
	}
	if detail != "" {
		out = append(out, nodehealth.IndexCache.New(v1.Problem{
			Subject: self.Address,
			Node:    self.Address,
			Region:  string(h.Region),
			Detail:  gallery.ErrorText("node " + node + " " + detail),
			Advice:  "Free space on the disk of the cache, or set index_cache.path to a directory on a larger one.",
		}))
	}
	return out
}

func (c *RepositoryCache) open() []*repo {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Values(c.repos))
}
