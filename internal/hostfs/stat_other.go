//go:build unix && !linux

package hostfs

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// unit is what st counts blocks in, in bytes.
func unit(st *unix.Statfs_t) int64 { return int64(st.Bsize) }

func changeTime(st *syscall.Stat_t) time.Time { return time.Unix(st.Ctimespec.Unix()) }
