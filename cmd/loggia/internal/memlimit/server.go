package memlimit

import (
	"io/fs"
	"math"
	"path"
	"strconv"
	"strings"
)

// perHost is what each host of the cluster adds to a node's default limit. Hosts fill the heap with small objects, which
// every collection must scan.
const perHost = 22 << 10

// Server is the memory budget of a node, in bytes.
type Server struct {
	Base     int64
	Explicit bool // the operator has chosen Base
	Cgroup   int64
}

// Limits returns the node's limit, and that of the runtime, which also covers what the node needs. The default grows with
// the hosts up to 80% of the cgroup's limit, which also counts the program's code and the sockets.
func (s Server) Limits(hosts int, needs int64) (limit, effective int64) {
	if s.Explicit {
		return s.Base, max(s.Base, needs)
	}
	ceiling := max(s.Base, s.Cgroup/5*4)
	limit = min(s.Base+int64(hosts)*perHost, ceiling)
	return limit, min(max(limit, needs), ceiling)
}

// OfCgroup returns the lowest memory limit of the process's cgroup and its parents, in cgroup v1 or v2.
func OfCgroup(root fs.FS) int64 {
	limit := int64(math.MaxInt64)
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // a file that is missing sets no limit
	for line := range strings.Lines(string(groups)) {
		_, line, _ = strings.Cut(strings.TrimSpace(line), ":")
		controller, group, _ := strings.Cut(line, ":")
		for _, file := range map[string][]string{"": {"memory.max", "memory.high"}, "memory": {"memory.limit_in_bytes"}}[controller] {
			dir := "sys/fs/cgroup/" + controller
			for name := range strings.SplitSeq(group, "/") {
				dir = path.Join(dir, name)
				text, _ := fs.ReadFile(root, dir+"/"+file)
				if n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil {
					limit = min(limit, n)
				}
			}
		}
	}
	return limit
}
