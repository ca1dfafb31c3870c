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
)

// IndexHealth reports the problems of the indexes of a node's stores, and of its copies of them.
type IndexHealth struct {
	Self   gallery.NodeID
	Region gallery.RegionName
	State  raftclient.State
	Repos  *RepositoryCache
}

// Problems implements health.Source.
func (h IndexHealth) Problems() []v1.Problem { return append(h.nearLimit(), h.ofCache()...) }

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
	for _, r := range h.Repos.open() {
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
				Advice:  "Wait. Until then, its readers get their data from other nodes or must try again.",
			}, fmt.Sprint(r.key)))
		}
	}
	if failed != nil {
		out = append(out, nodehealth.IndexCache.New(v1.Problem{
			Subject: self.Address,
			Node:    self.Address,
			Region:  string(h.Region),
			Detail:  gallery.ErrorText(fmt.Sprintf("node %s cannot write to its index cache: %s", node, failure.Detailed(failed))),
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
