package netlab

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// processes lists the processes of every network namespace, except this process. Zombies have no namespace.
func processes() (map[uint64][]int, error) {
	dirs, err := filepath.Glob("/proc/[0-9]*")
	if err != nil {
		return nil, err
	}
	all := map[uint64][]int{}
	for _, dir := range dirs {
		pid, err := strconv.Atoi(filepath.Base(dir))
		if err != nil || pid == os.Getpid() {
			continue
		}
		if inode, ok := networkOf(pid); ok {
			all[inode] = append(all[inode], pid)
		}
	}
	return all, nil
}

// networkOf returns the identity of a process's namespace, or false when it is gone.
func networkOf(pid int) (uint64, bool) {
	var st unix.Stat_t
	err := unix.Stat(fmt.Sprintf("/proc/%d/ns/net", pid), &st)
	return st.Ino, err == nil
}

// inside lists the processes of namespaces.
func inside(inodes map[uint64]bool) ([]int, error) {
	all, err := processes()
	var pids []int
	for inode := range inodes {
		pids = append(pids, all[inode]...)
	}
	slices.Sort(pids)
	return pids, err
}

// killTimeout bounds the wait for killed processes. A process that hangs in the kernel is reported as an error.
const killTimeout = 10 * time.Second

// kill kills the processes in the namespaces, and repeats until none is left.
func kill(inodes map[uint64]bool) error {
	deadline := time.Now().Add(killTimeout)
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for len(inodes) > 0 {
		pids, err := inside(inodes)
		if err != nil || len(pids) == 0 {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("processes %v outlived SIGKILL", pids)
		}
		for _, pid := range pids {
			if err := killInside(pid, inodes); err != nil {
				return err
			}
		}
		<-tick.C
	}
	return nil
}

// killInside opens a handle to a process, and kills it only if it is in one of the namespaces. The pid alone might have
// been reused.
func killInside(pid int, inodes map[uint64]bool) error {
	p, err := os.FindProcess(pid)
	if err != nil {
		return fmt.Errorf("kill %d: %w", pid, err)
	}
	if inode, ok := networkOf(pid); !ok || !inodes[inode] {
		return p.Release()
	}
	if err := p.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return errors.Join(fmt.Errorf("kill %d: %w", pid, err), p.Release())
	}
	return p.Release()
}
