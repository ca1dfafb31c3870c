package budget

import (
	"math"
	"testing"
	"testing/fstest"
)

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

func TestDefaultFollowsTheMachine(t *testing.T) {
	for _, test := range []struct {
		meminfo, cgroup string
		want            int64
	}{
		{"MemTotal: 67108864 kB", "max", 1 << 30},
		{"MemTotal: 2097152 kB", "max", 512 << 20},
		{"MemTotal: 67108864 kB", "1610612736", 384 << 20},
		{"MemTotal: 67108864 kB", "536870912", Usual},
		{"MemTotal: 67108864 kB", "134217728", 128 << 20},
		{"", "max", 512 << 20},
	} {
		root := fstest.MapFS{"proc/meminfo": {Data: []byte(test.meminfo)}, "proc/self/cgroup": {Data: []byte("0::/\n")},
			"sys/fs/cgroup/memory.max": {Data: []byte(test.cgroup)}}
		if got := Default(root); got != test.want {
			t.Errorf("%q in a cgroup of %s: %d bytes, want %d", test.meminfo, test.cgroup, got, test.want)
		}
	}
	if got := Spare(Usual); got != 0 {
		t.Errorf("%d spare bytes within the usual memory, want none", got)
	}
}

func TestVariableReplacesTheDefault(t *testing.T) {
	root := fstest.MapFS{"proc/meminfo": {Data: []byte("MemTotal: 67108864 kB")}}
	for value, want := range map[string]int64{"402653184": 384 << 20, "384Mi": 384 << 20, " 512 MiB\r": 512 << 20, "0": 1 << 30, "": 1 << 30} {
		t.Setenv(MemoryVariable, value)
		if got := Default(root); got != want || CheckVariable() != nil {
			t.Errorf("%q: %d bytes, want %d (%v)", value, got, want, CheckVariable())
		}
	}
	for _, value := range []string{"much", "-1"} {
		t.Setenv(MemoryVariable, value)
		if CheckVariable() == nil {
			t.Errorf("%q is accepted", value)
		}
	}
}
