package filesystem

import (
	"errors"
	"os"
)

const noFollow = 0

// lockShared makes Open fail, because Windows cannot lock a directory.
func lockShared(*os.File) error { return errors.New("filesystem stores are not supported on Windows") }
