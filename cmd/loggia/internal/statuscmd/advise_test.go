package statuscmd

import (
	"fmt"
	"strings"
	"testing"

	v1 "loggia/api/v1"
	"loggia/gallery"
)

func TestAdviseCountsZoneRedundantReplicasThatShareStores(t *testing.T) {
	for stores, want := range map[int]string{3: "no throughput (2 of 3)", 6: "no throughput (1 of 3)", 9: ""} {
		region := v1.RegionStatus{Zones: 3}
		for i, slot := range gallery.SlotNumbers(gallery.StandardZRS, 3) {
			region.Replicas = append(region.Replicas,
				v1.Replica{Slot: slot, Store: fmt.Sprint(i % stores), State: string(gallery.ReplicaCompleted)})
		}
		got := strings.Join(advise(region, deployment{vms: 60}).Advice, "; ")
		if !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("3 replicas on %d stores: advice %q, want %q", stores, got, want)
		}
	}
}

func TestAdviseSizesTheCacheByTheCompressedSize(t *testing.T) {
	region := v1.RegionStatus{Serving: &v1.Serving{Stores: 1, Nodes: 1, CacheBytes: new(int64(100 << 20))},
		Replicas: []v1.Replica{{Slot: 1, State: "Completed", Total: 149 << 20, Compressed: 92 << 20}}}
	if got := advise(region, deployment{vms: 1000}); got.Limit != "nodes" {
		t.Errorf("got %+v", got)
	}
}

func TestAdviseRecommendsOnlyWhatHelps(t *testing.T) {
	small, large := new(int64(32<<20)), new(int64(2<<30))
	crowd := deployment{vms: 1000}
	for _, c := range []struct {
		placed      string // a letter for the store of each replica
		serving     *v1.Serving
		deployment  deployment
		count       int
		limit, text string
	}{
		{"a", &v1.Serving{Stores: 1, Nodes: 1, CacheBytes: small}, crowd, 1, "cache", "disk_cache.size above 1"},
		{"a", &v1.Serving{Stores: 1, Nodes: 1, CacheBytes: large}, crowd, 1, "nodes", "add nodes"},
		{"a", &v1.Serving{Stores: 1, Nodes: 1, CacheBytes: large}, deployment{vms: 2001}, 1, "nodes", "use 3 nodes"},
		{"a", &v1.Serving{Stores: 1, Nodes: 1, CacheBytes: large, DirectReads: true}, crowd, 1, "stores", "direct reads"},
		{"a", &v1.Serving{Stores: 1, Nodes: 1, CacheBytes: small, DirectReads: true}, deployment{1000, 0, true}, 1, "cache", "caches only"},
		{"a", nil, crowd, 1, "stores", "add stores"},
		{"a", &v1.Serving{Stores: 4, Nodes: 1}, crowd, 4, "replicas", "count to 4"},
		{"aaa", &v1.Serving{Stores: 3, Nodes: 1}, deployment{vms: 60}, 3, "replicas", "loggia store spread west"},
		{"aaa", &v1.Serving{Stores: 1, Nodes: 1}, deployment{vms: 20}, 1, "", "lower the count to 1"},
		{"abc", &v1.Serving{Stores: 9, Nodes: 1}, deployment{vms: 60}, 3, "", ""},
	} {
		region := v1.RegionStatus{Region: "west", Serving: c.serving}
		for i, store := range c.placed {
			region.Replicas = append(region.Replicas, v1.Replica{Slot: i + 1, Store: string(store), State: "Completed", Total: 1 << 30})
		}
		got := advise(region, c.deployment)
		text := strings.Join(got.Advice, "; ")
		if got.Recommended != c.count || got.Limit != c.limit || !strings.Contains(text, c.text) || (text == "") != (c.text == "") {
			t.Errorf("%+v: got %+v", c, got)
		}
		if c.deployment == crowd && got.AzureReplicas != 50 {
			t.Errorf("Azure's rule gives %d replicas", got.AzureReplicas)
		}
	}
}
