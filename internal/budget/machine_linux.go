package budget

import (
	"bytes"
	"os"
	"runtime"
	"strconv"
	"syscall"
	"time"

	"loggia/internal/inflight"
)

// descriptorLimit returns the soft limit on open files, which Go raises to the hard one at the start.
func descriptorLimit() int {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return 0
	}
	return int(min(limit.Cur, 1<<30))
}

// procCPU measures the load of the machine and of this process.
type procCPU struct {
	stat *os.File // /proc/stat, which stays open because descriptors may run out; nil if it is hidden
}

func machineCPU() inflight.CPU {
	stat, _ := os.Open("/proc/stat")
	return procCPU{stat}
}

// Watch implements inflight.CPU.
func (c procCPU) Watch() func() float64 {
	before := c.sample()
	return func() float64 { return idleShare(before, c.sample(), runtime.GOMAXPROCS(0)) }
}

func (c procCPU) sample() cpuSample {
	s := cpuSample{at: time.Now()}
	var usage syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &usage) == nil {
		s.own = time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	if c.stat != nil {
		var text [256]byte
		n, _ := c.stat.ReadAt(text[:], 0) // an unreadable file leaves only the process's own load
		s.idle, s.total = parseStat(text[:n])
	}
	return s
}

// cpuSample holds counters that only rise.
type cpuSample struct {
	at          time.Time
	own         time.Duration // CPU time of this process
	idle, total time.Duration // of all cores of the machine; 0 if unknown
}

// statTick is the unit of /proc/stat on all architectures that Go supports.
const statTick = 10 * time.Millisecond

// parseStat reads the first line of /proc/stat. Waiting for a disk and work of low priority count as idle, and time that a
// hypervisor took does not.
func parseStat(text []byte) (idle, total time.Duration) {
	line, _, _ := bytes.Cut(text, []byte("\n"))
	fields := bytes.Fields(line)
	if len(fields) < 9 || string(fields[0]) != "cpu" {
		return 0, 0
	}
	for i, field := range fields[1:9] { // user, nice, system, idle, iowait, irq, softirq, steal
		ticks, err := strconv.ParseUint(string(field), 10, 36)
		if err != nil {
			return 0, 0
		}
		total += time.Duration(ticks) * statTick
		if i == 1 || i == 3 || i == 4 {
			idle += time.Duration(ticks) * statTick
		}
	}
	return idle, total
}

// idleShare returns the share of the process's cores that it could have used as well between two samples. Either the
// machine has no more, or the process has reached its own limit, as under a cgroup's quota.
func idleShare(before, after cpuSample, cores int) float64 {
	capacity := float64(after.at.Sub(before.at)) * float64(cores)
	if capacity <= 0 {
		return 1
	}
	free := 1 - float64(after.own-before.own)/capacity
	if machine := float64(after.total - before.total); machine > 0 {
		free = min(free, float64(after.idle-before.idle)/min(capacity, machine))
	}
	return max(0, free)
}
