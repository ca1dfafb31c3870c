package pull

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"

	"loggia/diskformat"
	"loggia/internal/atomicfile"
	"loggia/internal/filelock"
	"loggia/internal/hostfs"
	"loggia/transfer/chunk"
)

// output is the file that is written: an unfinished one beside the final name, or a device.
type output struct {
	file    *os.File
	name    string // where it goes at the end; "" for a device
	partial string
	packed  string            // what takes the name in its place; "" before repack
	layout  diskformat.Layout // nil: guest bytes lie where they are on the disk
	used    bool              // there were bytes in it before, right ones or wrong ones
	mode    fs.FileMode       // at the end; until then it is its owner's

	turn    sync.Mutex // held while writing
	settler settler
}

// openOutput opens what to write. The unfinished file's name is made of the root, so that an earlier
// pull of the same content is found again.
func openOutput(name string, root chunk.ID, size int64, layout diskformat.Layout, sparse bool) (*output, error) {
	o := &output{name: name, layout: layout}
	st, err := os.Stat(name)
	switch {
	case err == nil && st.Mode()&fs.ModeDevice != 0 && st.Mode()&fs.ModeCharDevice == 0:
		if layout != nil {
			return nil, fmt.Errorf("output %s: %w", name, errInPlace)
		}
		return openDevice(name, size)
	case err == nil && !st.Mode().IsRegular():
		return nil, fmt.Errorf("output %s: %w: not a regular file or block device", name, ErrOutput)
	case err == nil:
		o.mode = st.Mode().Perm()
		if o.name, err = filepath.EvalSymlinks(name); err != nil {
			return nil, fmt.Errorf("output: %w", err)
		}
	case !errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("output: %w", err)
	default:
		if o.name, err = pointed(name); err == nil {
			o.mode, err = usualMode(filepath.Dir(o.name))
		}
		if err != nil {
			return nil, fmt.Errorf("output: %w", err)
		}
	}
	dir, base := filepath.Split(o.name)
	prefix := filepath.Join(dir, "."+base+"."+root.Short())
	if layout != nil {
		prefix += "." + layout.Name()
	}
	o.partial = prefix + ".partial"
	o.tidy() // earlier pulls may hold the space that this one needs
	return o, o.openPartial(size, sparse)
}

// minSparseSaving is the least number of bytes that the sparse attribute must save.
const minSparseSaving = 64 << 20

// wantSparse reports whether an output with that many bytes of holes gets the sparse attribute on Windows. Hyper-V and
// Mount-DiskImage refuse files that have it, so it is only for raw disks.
func wantSparse(name string, layout diskformat.Layout, holes int64) bool {
	mountable := slices.Contains([]string{".iso", ".vhd", ".vhdx"}, strings.ToLower(filepath.Ext(name)))
	return layout == nil && !mountable && holes >= minSparseSaving
}

// pointed follows links to a file that is still to be made.
func pointed(name string) (string, error) {
	for range 40 { // as many as Linux follows
		to, err := os.Readlink(name)
		if err != nil {
			return name, nil // it is no link
		}
		if !filepath.IsAbs(to) {
			dir, err := filepath.EvalSymlinks(filepath.Dir(name))
			if err != nil {
				return "", err
			}
			to = filepath.Join(dir, to)
		}
		name = to
	}
	return "", fmt.Errorf("%s: %w: too many symbolic links", name, ErrOutput)
}

// usualMode is the mode that a new file gets in a folder: what the umask and the folder's own rules leave.
func usualMode(dir string) (fs.FileMode, error) {
	name := filepath.Join(dir, ".loggia-"+rand.Text())
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return 0, err
	}
	st, err := f.Stat()
	if err = errors.Join(err, f.Close(), os.Remove(name)); err != nil {
		return 0, err
	}
	return st.Mode().Perm(), nil
}

// ownMode is that of a file that is not whole.
const ownMode = 0o600

// openPartial opens the unfinished file, which one pull at a time may write: until it has its name it is locked.
func (o *output) openPartial(size int64, sparse bool) error {
	if st, err := os.Lstat(o.partial); err == nil && !st.Mode().IsRegular() {
		return fmt.Errorf("unfinished output %s is not a regular file", o.partial)
	}
	f, err := openOwn(o.partial)
	if err != nil {
		return fmt.Errorf("output: %w", err)
	}
	st, err := locked(f, o.partial)
	if errors.Is(err, errNoLocks) { // of this file system: then nothing keeps two pulls apart
		st, err = f.Stat()
	}
	if err == nil {
		o.file, o.used = f, st.Size() > 0
		err = f.Chmod(ownMode)
	}
	if err == nil && sparse {
		hostfs.MakeSparse(f)
	}
	if err == nil && o.layout == nil { // with a layout the length is known at the end
		err = f.Truncate(size)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("output %s: %w", o.name, err), f.Close())
	}
	return nil
}

// openOwn opens an unfinished file for writing. One whose pull ended just before it got its name may have a mode that forbids that.
func openOwn(name string) (*os.File, error) {
	f, err := hostfs.OpenFile(name, os.O_RDWR|os.O_CREATE, ownMode)
	if !errors.Is(err, fs.ErrPermission) {
		return f, err
	}
	if f, err = os.Open(name); err != nil {
		return nil, err
	}
	if _, err = locked(f, name); err == nil || errors.Is(err, errNoLocks) {
		if err = f.Chmod(ownMode); err != nil && runtime.GOOS == "windows" { // it needs a handle with write access
			err = os.Chmod(name, ownMode)
		}
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	return hostfs.OpenFile(name, os.O_RDWR|os.O_CREATE, ownMode)
}

// errNoLocks: the file system knows none.
var errNoLocks = errors.New("file locking is not supported")

// locked locks a file that was opened by that name until it is closed, if nobody else has it and it still has the name.
func locked(f *os.File, name string) (fs.FileInfo, error) {
	switch ok, err := filelock.TryLock(f); {
	case errors.Is(err, errors.ErrUnsupported), errors.Is(err, syscall.ENOLCK):
		return nil, fmt.Errorf("%w: %w", errNoLocks, err)
	case err != nil:
		return nil, fmt.Errorf("lock: %w", err)
	case !ok:
		return nil, fmt.Errorf("%w: another pull is writing it", ErrOutput)
	}
	st, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if now, err := os.Lstat(name); err != nil || !os.SameFile(st, now) {
		return nil, fmt.Errorf("%w: another pull has just written it", ErrOutput)
	}
	return st, nil
}

// openDevice refuses a device that is mounted: that is what O_EXCL means for one on Linux.
func openDevice(name string, size int64) (*output, error) {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_EXCL, 0)
	if err != nil {
		return nil, fmt.Errorf("output: %w", err)
	}
	end, err := hostfs.Size(f)
	if err == nil && end < size {
		err = fmt.Errorf("%w: a device of %d bytes is smaller than the disk of %d", ErrOutput, end, size)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("output %s: %w", name, err), f.Close())
	}
	return &output{file: f, used: true}, nil
}

// where says where guest bytes lie in the file, and how many of the n at an offset lie there in a row.
func (o *output) where(at, n int64) (off, m int64, ok bool) {
	if o.layout == nil {
		return at, n, true
	}
	off, m, ok = o.layout.Place(at)
	return off, min(m, n), ok
}

// errNoPlace is a fault of this program: chunks are added to the layout before they are written.
var errNoPlace = errors.New("output: the layout has no place for data")

// write writes guest bytes for a guest offset.
func (o *output) write(b []byte, at int64) error {
	for len(b) > 0 {
		off, n, ok := o.where(at, int64(len(b)))
		if !ok {
			return errNoPlace
		}
		if err := o.store(b[:n], off); err != nil {
			return err
		}
		b, at = b[n:], at+n
	}
	return nil
}

// store writes bytes to their place in the file. It is called by many goroutines: the kernel lets one write to a file at a time,
// and the others spin; here they leave the processor.
func (o *output) store(b []byte, off int64) error {
	o.turn.Lock()
	defer o.turn.Unlock()
	if _, err := o.file.WriteAt(b, off); err != nil {
		return fmt.Errorf("output: %w", err)
	}
	o.settler.wrote(o.file, len(b))
	return nil
}

// holds says whether the chunk lies at an offset already, and reads it into b, which has its length.
func (o *output) holds(b []byte, id chunk.ID, at int64) bool {
	for done := int64(0); done < int64(len(b)); {
		off, n, ok := o.where(at+done, int64(len(b))-done)
		if !ok {
			return false
		}
		if m, _ := o.file.ReadAt(b[done:done+n], off); int64(m) < n {
			return false
		}
		done += n
	}
	return chunk.Hash(b) == id
}

// zeros is what holes are compared with and overwritten with.
var zeros [1 << 20]byte

// hole makes n bytes read as zeros: a new file has them already, and so has what lies nowhere.
func (o *output) hole(at, n int64) error {
	for o.used && n > 0 {
		off, m, ok := o.where(at, n)
		if ok {
			if err := o.zero(off, m); err != nil {
				return err
			}
		}
		at, n = at+m, n-m
	}
	return nil
}

// zero makes n bytes of the file zeros, or leaves them behind its end.
func (o *output) zero(off, n int64) error {
	if punch(o.file, off, n) {
		return nil
	}
	buf := make([]byte, min(n, int64(len(zeros))))
	for n > 0 {
		b := buf[:min(n, int64(len(buf)))]
		m, err := o.file.ReadAt(b, off)
		if m < len(b) && err != io.EOF {
			return fmt.Errorf("output: read back: %w", err)
		}
		if z := zeros[:m]; !bytes.Equal(b[:m], z) {
			o.turn.Lock()
			_, err := o.file.WriteAt(z, off)
			o.turn.Unlock()
			if err != nil {
				return fmt.Errorf("output: %w", err)
			}
		}
		off, n = off+int64(len(b)), n-int64(len(b))
	}
	return nil
}

// packedOf names what an unfinished file is written anew into.
func packedOf(partial string) string { return strings.TrimSuffix(partial, ".partial") + ".packed" }

// repack writes the whole disk anew into a file that takes its place. The unfinished file stays until
// that is done.
func (o *output) repack(ctx context.Context, fn func(context.Context, string, *os.File) error) (err error) {
	name := packedOf(o.partial)
	if err := os.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("output: %w", err)
	}
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, ownMode)
	if err != nil {
		return fmt.Errorf("output: %w", err)
	}
	err = errors.Join(fn(ctx, o.partial, f), f.Chmod(o.mode))
	if !o.settler.off {
		err = errors.Join(err, f.Sync())
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(fmt.Errorf("output: %w", err), os.Remove(name))
	}
	o.packed = name
	return nil
}

// finish writes what the layout adds to the guest's bytes.
func (o *output) finish() error {
	if o.layout == nil {
		return nil
	}
	size, err := o.layout.Finish(o.file)
	if err == nil {
		err = o.file.Truncate(size)
	}
	return err
}

// close makes the bytes durable, unless that is not asked for, and, when all is there, gives the file its name, while it is still locked.
func (o *output) close(whole bool) (err error) {
	defer func() {
		if failed := o.file.Close(); failed != nil {
			err = errors.Join(err, fmt.Errorf("output: %w", failed))
		}
	}()
	if whole {
		err = o.finish()
	}
	if whole && o.name != "" {
		err = errors.Join(err, o.file.Chmod(o.mode))
	}
	lost := o.settler.end(o.file)
	if lost != nil && o.name != "" {
		// What the disk did not take is still right in memory, where the next run would find it and believe it to be on the disk.
		lost = errors.Join(lost, os.Remove(o.partial))
	}
	if err = errors.Join(err, lost); err != nil {
		return fmt.Errorf("output: %w", err)
	}
	if !whole || o.name == "" {
		return nil
	}
	if err = hostfs.Flush(o.file); err == nil {
		err = o.take()
	}
	if err != nil {
		return fmt.Errorf("output: %w", err)
	}
	o.tidy()
	if o.settler.off {
		return nil
	}
	return atomicfile.SyncDir(filepath.Dir(o.name))
}

// leftover is the name of an unfinished file, behind that of its output.
var leftover = regexp.MustCompile(`^\.[0-9a-f]{12}(\.[a-z0-9-]+)?\.partial$`)

// tidy removes what pulls of other content for this output have left and nobody writes: it would lie there unseen for ever. What cannot be removed stays.
func (o *output) tidy() {
	dir, base := filepath.Split(o.name)
	entries, err := os.ReadDir(filepath.Clean(dir + "."))
	if err != nil {
		return
	}
	for _, e := range entries {
		rest, ok := strings.CutPrefix(e.Name(), "."+base)
		if !ok || !e.Type().IsRegular() || !leftover.MatchString(rest) || e.Name() == filepath.Base(o.partial) {
			continue
		}
		name := filepath.Join(dir, e.Name())
		f, err := hostfs.OpenFile(name, os.O_RDONLY, 0)
		if err != nil {
			continue
		}
		if _, err := locked(f, name); err == nil {
			_ = os.Remove(packedOf(name))
			_ = os.Remove(name)
		}
		_ = f.Close()
	}
}

// take gives the file that was written its name.
func (o *output) take() error {
	if o.packed == "" {
		return hostfs.Rename(o.partial, o.name)
	}
	if err := hostfs.Rename(o.packed, o.name); err != nil {
		return err
	}
	return os.Remove(o.partial)
}
