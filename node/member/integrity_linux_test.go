package member

import (
	"testing"

	"golang.org/x/sys/unix"

	"loggia/testing/harness/syscalls"
)

func TestFilesThatCannotBeOpenedAreNotDamaged(t *testing.T) {
	c := bootstrapped(t)
	for _, errno := range []unix.Errno{unix.EMFILE, unix.ENOMEM} {
		t.Run(errno.Error(), func(t *testing.T) {
			syscalls.Refuse(t, errno, unix.SYS_OPENAT)
			if written, err := c.Rewrite(c.id); len(written) > 0 || err != nil {
				t.Errorf("replaced %v: %v", written, err)
			}
		})
	}
}
