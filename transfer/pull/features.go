package pull

import (
	"errors"
	"io/fs"
	"os"
	"syscall"

	"loggia/internal/hostfs"
	"loggia/internal/remedy"
)

var errNoSeeks = remedy.Errorf("%w: its file system does not support seeks, and a disk is written out of order. "+
	"Write to a local disk and copy the file, %s, "+
	"or give an rclone mount `--vfs-cache-mode writes`", ErrOutput, remedy.RedirectOutput)

// creationMode returns the mode with which an unfinished file is created.
func (o *output) creationMode() fs.FileMode {
	if o.chmod {
		return partialMode
	}
	return o.mode | partialMode
}

// setMode does nothing on a file system without chmod. On any other, a refusal is an error: the unfinished file then
// belongs to another user, who could change it after its verification.
func (o *output) setMode(f *os.File, mode fs.FileMode) error {
	if !o.chmod {
		return nil
	}
	return f.Chmod(mode)
}

// resize sets a file's length. On a file system that cannot truncate, it extends the file by writing its last byte.
func resize(f *os.File, size int64) error {
	err := f.Truncate(size)
	if !hostfs.Unsupported(err) {
		return err
	}
	info, statErr := f.Stat()
	switch {
	case statErr != nil || info.Size() > size:
		return err
	case info.Size() == size:
		return nil
	}
	_, err = f.WriteAt([]byte{0}, size-1)
	return err
}

// explainSync adds the way out to the error of a file system that cannot sync a file.
func explainSync(err error) error {
	if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EINVAL) {
		return remedy.Errorf("%w; the file system cannot sync a file, so use another one, or %s",
			err, remedy.PullWithoutSync)
	}
	return err
}
