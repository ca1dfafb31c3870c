package clusterlab

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"loggia/testing/bench/measure"
)

// MemoryCap returns limit if this machine allows it as Options.MemoryCap. Otherwise it returns 0, and tells the report why.
func MemoryCap(limit int64, report *measure.Verdicts) int64 {
	if limit > 0 {
		dir, err := newCgroup(limit)
		if err == nil {
			err = os.Remove(dir)
		}
		if err != nil {
			report.Skip("nodes under a memory cap", err.Error())
			limit = 0
		}
	}
	measure.Record("memory cap MiB", float64(limit>>20))
	return limit
}

// newCgroup creates a child of this process's memory cgroup, so that the machine's own limits keep applying. cgroup v2
// allows no such child of a group that has processes.
func newCgroup(limit int64) (dir string, _ error) {
	groups, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return "", err
	}
	_, rest, ok := strings.Cut(string(groups), ":memory:")
	if !ok {
		return "", errors.New("a memory cap needs the memory controller of cgroup v1")
	}
	own, _, _ := strings.Cut(rest, "\n")
	if dir, err = os.MkdirTemp(filepath.Join("/sys/fs/cgroup/memory", own), "loggia-"); err != nil {
		return "", err
	}
	for file, value := range map[string]int64{"memory.limit_in_bytes": limit, "memory.swappiness": 0} {
		if err := os.WriteFile(filepath.Join(dir, file), fmt.Append(nil, value), 0); err != nil {
			return "", errors.Join(err, os.Remove(dir))
		}
	}
	return dir, nil
}

// capped returns a command line that runs args in the region's cgroup. The daemon must start there, because it reads its limit once.
func (c *Cluster) capped(region string, args []string) ([]string, error) {
	if c.o.MemoryCap == 0 {
		return args, nil
	}
	if c.cgroups[region] == "" {
		dir, err := newCgroup(c.o.MemoryCap)
		if err != nil {
			return nil, err
		}
		c.cgroups[region] = dir
	}
	return append([]string{"sh", "-ec", `echo $$ >"$0/cgroup.procs"; exec "$@"`, c.cgroups[region]}, args...), nil
}
