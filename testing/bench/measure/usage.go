package measure

import (
	"os"
	"os/exec"
	"syscall"
)

// counterError covers the difference between two readings of a process's memory, which the kernel counts in batches.
const counterError = 4 << 20

// commandRSS returns the peak memory of a finished command, in bytes. Sampling misses its last moments. The kernel's figure
// has those, but a child inherits its parent's peak, so that figure counts only if it is higher than the peak of this process.
// For a command that ended before the first sample, it is an upper bound.
func commandRSS(cmd *exec.Cmd, sampled int64) int64 {
	usage, ok := cmd.ProcessState.SysUsage().(*syscall.Rusage)
	own, err := PeakRSS(os.Getpid())
	if !ok || err == nil && usage.Maxrss<<10 <= own+counterError && sampled > 0 {
		return sampled
	}
	return max(sampled, usage.Maxrss<<10)
}

// Allocated returns the disk space that a sparse file occupies, in bytes.
func Allocated(path string) (int64, error) {
	st, err := os.Stat(path)
	if err != nil {
		return 0, err
	}
	sys, ok := st.Sys().(*syscall.Stat_t)
	if !ok {
		return st.Size(), nil
	}
	return sys.Blocks * 512, nil
}
