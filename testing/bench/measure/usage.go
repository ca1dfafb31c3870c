package measure

import (
	"os"
	"os/exec"
	"syscall"
)

// maxRSS returns the highest peak memory of any one process of a finished command, in bytes.
func maxRSS(cmd *exec.Cmd) int64 {
	if u, ok := cmd.ProcessState.SysUsage().(*syscall.Rusage); ok {
		return u.Maxrss << 10
	}
	return 0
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
