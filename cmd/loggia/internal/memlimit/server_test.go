package memlimit

import (
	"math"
	"testing"
	"testing/fstest"
)

func TestServerLimits(t *testing.T) {
	for name, test := range map[string]struct {
		explicit                        bool
		hosts                           int
		cgroup, needs, limit, effective int64 // MiB
	}{
		"transfers alone":         {false, 0, 9000, 150, 208, 208},
		"many hosts":              {false, 10_000, 9000, 150, 422, 422},
		"a large state":           {false, 0, 9000, 600, 208, 600},
		"within the cgroup":       {false, 10_000, 500, 600, 400, 400},
		"never below the default": {false, 10_000, 256, 150, 208, 208},
		"explicit":                {true, 10_000, 9000, 150, 208, 208},
		"explicit and too low":    {true, 10_000, 500, 450, 208, 450},
	} {
		limit, effective := Server{208 << 20, test.explicit, test.cgroup << 20}.Limits(test.hosts, test.needs<<20)
		if limit>>20 != test.limit || effective>>20 != test.effective {
			t.Errorf("%s: got %d and %d MiB, want %+v", name, limit>>20, effective>>20, test)
		}
	}
}

func TestLimitOfCgroup(t *testing.T) {
	for name, test := range map[string]struct {
		groups string
		files  map[string]string
		want   int64
	}{
		"none":         {"", nil, math.MaxInt64},
		"unlimited":    {"0::/a\n", map[string]string{"a/memory.max": "max", "b/memory.max": "1"}, math.MaxInt64},
		"container":    {"0::/\n", map[string]string{"memory.max": "5"}, 5},
		"parent":       {"0::/a/b\n", map[string]string{"a/memory.max": "5", "a/b/memory.max": "7"}, 5},
		"high":         {"0::/a:b\n", map[string]string{"a:b/memory.max": "7", "a:b/memory.high": "5"}, 5},
		"v1":           {"4:memory:/a\n1:cpu:/\n0::/\n", map[string]string{"memory/a/memory.limit_in_bytes": "5"}, 5},
		"v1 container": {"4:memory:/docker/a\n", map[string]string{"memory/memory.limit_in_bytes": "5"}, 5},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(test.groups)}}
		for file, text := range test.files {
			root["sys/fs/cgroup/"+file] = &fstest.MapFile{Data: []byte(text + "\n")}
		}
		if got := OfCgroup(root); got != test.want {
			t.Errorf("%s: got %d, want %d", name, got, test.want)
		}
	}
}
