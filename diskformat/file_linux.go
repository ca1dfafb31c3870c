package diskformat

import (
	"errors"

	"golang.org/x/sys/unix"
)

// seekData asks the file system for the first range of data at or after off. SEEK_DATA moves the file offset, which
// nothing else uses.
func (f *file) seekData(off int64) (start, end int64, err error) {
	conn, err := f.f.SyscallConn()
	if err != nil {
		return 0, 0, err
	}
	var seekErr error
	err = conn.Control(func(fd uintptr) {
		if start, seekErr = unix.Seek(int(fd), off, unix.SEEK_DATA); seekErr != nil {
			return
		}
		var ok bool
		if end, ok = f.data.lookup(start); !ok {
			end, seekErr = unix.Seek(int(fd), start, unix.SEEK_HOLE)
		}
	})
	if err == nil {
		err = seekErr
	}
	switch {
	case err == nil && end > start && start >= off:
		return start, end, nil
	case errors.Is(err, unix.ENXIO): // no data up to the end
		return f.size, f.size, nil
	case err == nil, errors.Is(err, unix.EINVAL), errors.Is(err, unix.EOPNOTSUPP), errors.Is(err, unix.ENOSYS):
		return off, f.size, nil // the file system does not report holes
	}
	return 0, 0, err
}
