package servercmd

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"runtime"
	"strconv"

	"golang.org/x/sys/unix"
)

// asOwnerOf calls check with the file permissions of a directory's owner, if the caller is root and the owner is not.
// Otherwise it does nothing. The permissions apply only to the goroutine that runs check.
func asOwnerOf(dir string, check func(user string) error) error {
	var stat unix.Stat_t
	if os.Geteuid() != 0 || unix.Stat(dir, &stat) != nil || stat.Uid == 0 {
		return nil
	}
	name := fmt.Sprint(stat.Uid)
	groups := []int{int(stat.Gid)}
	if owner, err := user.LookupId(name); err == nil {
		name = owner.Username
		ids, _ := owner.GroupIds()
		for _, id := range ids {
			if gid, err := strconv.Atoi(id); err == nil {
				groups = append(groups, gid)
			}
		}
	}
	result := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so the thread ends with the goroutine
		if err := errors.Join(unix.Setgroups(groups), unix.Setfsgid(groups[0]), unix.Setfsuid(int(stat.Uid))); err != nil {
			result <- fmt.Errorf("cannot check the files as %s: %w; run the command as that user", name, err)
			return
		}
		result <- check(name)
	}()
	return <-result
}
