package measure

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// tick is the unit of CPU time in /proc (USER_HZ is 100 on every Linux that Go runs on).
const tick = 10 * time.Millisecond

// stat returns the fields of /proc/PID/stat from the third on.
func stat(pid int) ([]string, error) {
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return nil, err
	}
	s := string(raw)
	fields := strings.Fields(s[strings.LastIndexByte(s, ')')+1:])
	if len(fields) < 13 {
		return nil, fmt.Errorf("process %d: cannot read %q", pid, s)
	}
	return fields, nil
}

// CPU is the processor time that a process has used, its threads' but not its children's.
func CPU(pid int) (time.Duration, error) {
	fields, err := stat(pid)
	if err != nil {
		return 0, err
	}
	var sum time.Duration
	for _, f := range fields[11:13] { // utime and stime
		n, err := strconv.ParseInt(f, 10, 64)
		if err != nil {
			return 0, fmt.Errorf("process %d: %w", pid, err)
		}
		sum += time.Duration(n) * tick
	}
	return sum, nil
}

// PeakRSS is the most memory that a process has had since its start or the last ResetPeak, in bytes.
func PeakRSS(pid int) (int64, error) {
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(raw)) {
		var kib int64
		if n, _ := fmt.Sscanf(line, "VmHWM: %d kB", &kib); n == 1 {
			return kib << 10, nil
		}
	}
	return 0, fmt.Errorf("process %d: no VmHWM", pid)
}

// ResetPeak makes PeakRSS begin anew with what the process has now.
func ResetPeak(pid int) error {
	return os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0)
}

// tree lists a process and all that descend from it, as far as they run.
func tree(root int) ([]int, error) {
	dirs, err := filepath.Glob("/proc/[0-9]*")
	if err != nil {
		return nil, err
	}
	children := map[int][]int{}
	for _, dir := range dirs {
		pid, _ := strconv.Atoi(filepath.Base(dir))
		fields, err := stat(pid)
		if err != nil {
			continue // it has ended
		}
		parent, _ := strconv.Atoi(fields[1])
		children[parent] = append(children[parent], pid)
	}
	all := []int{root}
	for i := 0; i < len(all); i++ {
		all = append(all, children[all[i]]...)
	}
	return all, nil
}

const (
	// lookEvery is how often the memory of processes is looked at that are known. The kernel keeps their peaks, so what is missed is what
	// one takes in the last moment before it ends.
	lookEvery = 50 * time.Millisecond
	// searchEvery is after how many looks new ones are searched for, which reads all of /proc: at each look that took 4 % of two processors.
	searchEvery = 5
)

// peaks notes the greatest memory of each process below a root that is seen before it ends.
type peaks struct {
	of    map[int]int64
	looks int
}

func (p *peaks) look(root int) error {
	if p.looks++; p.looks%searchEvery == 1 {
		pids, err := tree(root)
		if err != nil {
			return err
		}
		for _, pid := range pids {
			p.of[pid] = max(p.of[pid], 0)
		}
	}
	for pid := range p.of {
		if n, err := PeakRSS(pid); err == nil {
			p.of[pid] = max(p.of[pid], n)
		}
	}
	return nil
}

// sum is the memory of all, had each been at its greatest at once.
func (p *peaks) sum() (n int64) {
	for _, peak := range p.of {
		n += peak
	}
	return n
}

// Busy is the processor time that the whole machine has used since it started.
func Busy() (time.Duration, error) {
	raw, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0, err
	}
	line, _, _ := strings.Cut(string(raw), "\n")
	fields := strings.Fields(line)
	if len(fields) < 9 {
		return 0, errors.New("/proc/stat: no line of all processors")
	}
	var sum time.Duration
	for i, f := range fields[1:9] {
		n, err := strconv.ParseInt(f, 10, 64)
		if err != nil {
			return 0, fmt.Errorf("/proc/stat: %w", err)
		}
		if i != 3 && i != 4 { // idle and waiting
			sum += time.Duration(n) * tick
		}
	}
	return sum, nil
}
