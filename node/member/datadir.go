package member

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"loggia/gallery"
	"loggia/internal/hostfs"
)

// BootstrapFile is the name of a file in the data directory that allows a new node to create a cluster. Unlike
// cluster.bootstrap, it works once: the node deletes it, and it is lost with the directory.
const BootstrapFile = "bootstrap"

// BootstrapPending reports whether the directory has a BootstrapFile.
func (d Dir) BootstrapPending() bool {
	_, err := os.Stat(d.path(BootstrapFile))
	return err == nil
}

// ClearBootstrap deletes the BootstrapFile, if there is one.
func (d Dir) ClearBootstrap() error {
	if err := os.Remove(d.path(BootstrapFile)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// CheckUser refuses root on another user's node, because that user could not read the files that root writes.
func (d Dir) CheckUser(uid int) error {
	info, err := os.Stat(d.path(file))
	if err != nil {
		info, err = os.Stat(string(d))
	}
	if uid != 0 || err != nil || hostfs.Owner(info) == 0 {
		return nil
	}
	return &gallery.Error{Kind: gallery.ErrForbidden, Resource: string(d), Message: fmt.Sprintf(
		"the data directory belongs to user %d, who could not read files written by root; run the node as that user "+
			"(with the packages: systemctl start loggia), or give the directory to root with chown -R", hostfs.Owner(info))}
}
