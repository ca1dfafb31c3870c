package setup

import (
	"errors"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"

	"loggia/internal/atomicfile"
	"loggia/node/member"
)

// makeDirectories creates the data and store directories, and allows a first node to create its cluster once.
func (o *Options) makeDirectories() error {
	uid, gid := -1, -1
	if service, err := user.Lookup("loggia"); err == nil && o.File == SystemConfig && os.Geteuid() == 0 {
		uid, _ = strconv.Atoi(service.Uid) // numbers on Unix
		gid, _ = strconv.Atoi(service.Gid)
	}
	if err := makeDirectory(o.Data, uid, gid); err != nil {
		return err
	}
	if !o.usesS3() {
		if err := makeDirectory(o.StorePath, uid, gid); err != nil {
			return err
		}
	}
	dir := member.Dir(o.Data)
	if _, err := dir.Load(); len(o.Join) > 0 || !errors.Is(err, member.ErrNone) {
		return dir.ClearBootstrap()
	}
	const explanation = "The node creates a new cluster at its first start, and then deletes this file.\n"
	return atomicfile.Write(filepath.Join(o.Data, member.BootstrapFile), []byte(explanation), 0o644)
}

// makeDirectory creates a private directory for a user, or for the caller if uid is -1. One that exists keeps its owner.
func makeDirectory(path string, uid, gid int) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	err := os.Mkdir(path, 0o700)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil || uid < 0 {
		return err
	}
	return os.Chown(path, uid, gid)
}
