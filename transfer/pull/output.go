package pull

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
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

// output is the target of a pull: an unfinished file next to the final name, or a block device.
type output struct {
	file    *os.File
	name    string            // final name; empty for a device
	partial string            // the unfinished file; empty for a device
	packed  string            // the repacked file that gets the final name; empty before repack
	layout  diskformat.Layout // nil for a raw disk
	used    bool              // the file had earlier contents, which may be wrong
	mode    fs.FileMode       // final mode; the file has partialMode until then
	chmod   bool              // the file system has chmod; otherwise files are created with the final mode

	writeMu  sync.Mutex // held while writing to file, except by store if parallel is set
	parallel bool       // store writes without taking writeMu
	syncer   syncer
}

// openOutput opens the target of a pull. The unfinished file's name includes the root, so a later pull of the same
// content can resume it. spare is as in Options.
func openOutput(name, spare string, root chunk.ID, size int64, layout diskformat.Layout, sparse bool) (*output, error) {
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
		if o.name, err = followLinks(name); err != nil {
			return nil, fmt.Errorf("output: %w", err)
		}
	}

	features, err := hostfs.Probe(filepath.Dir(o.name))
	if err != nil {
		return nil, fmt.Errorf("output: %w", err)
	}
	if !features.Seeks {
		return nil, fmt.Errorf("output %s: %w", name, errNoSeeks)
	}
	o.chmod = features.Chmod
	if st == nil {
		o.mode = features.Mode
	}

	dir, base := filepath.Split(o.name)
	prefix := filepath.Join(dir, "."+base+"."+root.Short())
	if layout != nil {
		prefix += "." + layout.Name()
	}
	o.partial = prefix + ".partial"
	o.removeLeftovers() // earlier pulls may hold the space that this one needs
	if _, err := os.Lstat(o.partial); spare != "" && errors.Is(err, fs.ErrNotExist) {
		_ = os.Rename(spare, o.partial) // otherwise the pull writes a new file
	}
	return o, o.openPartial(size, sparse)
}

// minSparseSaving is how many bytes of holes an output needs to get the sparse attribute.
const minSparseSaving = 64 << 20

// wantSparse reports whether the output should get the sparse attribute on Windows, given its bytes of holes. Hyper-V
// and Mount-DiskImage refuse sparse files, so only raw disks get it, and not those with a mountable file extension.
func wantSparse(name string, layout diskformat.Layout, holes int64) bool {
	mountable := slices.Contains([]string{".iso", ".vhd", ".vhdx"}, strings.ToLower(filepath.Ext(name)))
	return layout == nil && !mountable && holes >= minSparseSaving
}

// followLinks resolves symbolic links to a file that does not exist yet.
func followLinks(name string) (string, error) {
	for range 40 { // the limit on Linux
		to, err := os.Readlink(name)
		if err != nil {
			return name, nil // not a symbolic link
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

const partialMode = 0o600

// openPartial opens and locks the unfinished file. The lock keeps other pulls out until the file has been renamed.
func (o *output) openPartial(size int64, sparse bool) error {
	if st, err := os.Lstat(o.partial); err == nil && !st.Mode().IsRegular() {
		return fmt.Errorf("unfinished output %s is not a regular file", o.partial)
	}
	f, err := openWritable(o.partial, o.creationMode())
	if err != nil {
		return fmt.Errorf("output: %w", err)
	}
	st, err := lockFile(f, o.partial)
	if errors.Is(err, filelock.ErrUnsupported) { // nothing prevents concurrent pulls on this file system
		st, err = f.Stat()
	}
	if err == nil {
		o.file, o.used = f, st.Size() > 0
		err = o.setMode(f, partialMode)
	}
	if err == nil && sparse {
		hostfs.MakeSparse(f)
	}
	if err == nil && o.layout == nil { // with a layout, the length is known only at the end
		err = resize(f, size)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("output %s: %w", o.name, err), f.Close())
	}
	return nil
}

// openWritable opens an unfinished file for writing. The file may be read-only if an earlier pull stopped just before
// the rename, in which case its mode is reset.
func openWritable(name string, mode fs.FileMode) (*os.File, error) {
	f, err := hostfs.OpenFile(name, os.O_RDWR|os.O_CREATE, mode)
	if !errors.Is(err, fs.ErrPermission) {
		return f, err
	}
	if f, err = os.Open(name); err != nil {
		return nil, err
	}
	if _, err = lockFile(f, name); err == nil || errors.Is(err, filelock.ErrUnsupported) {
		if err = f.Chmod(partialMode); err != nil && runtime.GOOS == "windows" { // Chmod on a handle needs write access there
			err = os.Chmod(name, partialMode)
		}
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	return hostfs.OpenFile(name, os.O_RDWR|os.O_CREATE, mode)
}

// lockFile locks f until it is closed. It fails if another process holds the lock, or if name no longer refers to f.
func lockFile(f *os.File, name string) (fs.FileInfo, error) {
	switch ok, err := filelock.TryLock(f); {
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

// openDevice opens a block device. On Linux, O_EXCL makes that fail if the device is mounted.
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

// locate maps guest offset at to a file offset, and returns how many of the n bytes are contiguous there.
func (o *output) locate(at, n int64) (off, m int64, ok bool) {
	if o.layout == nil {
		return at, n, true
	}
	off, m, ok = o.layout.Place(at)
	return off, min(m, n), ok
}

// errNoPlace indicates a bug, because chunks are always added to the layout before they are written.
var errNoPlace = errors.New("output: the layout has no place for data")

// write writes b at guest offset at, which a layout may map to several ranges of the file.
func (o *output) write(b []byte, at int64) error {
	for len(b) > 0 {
		off, n, ok := o.locate(at, int64(len(b)))
		if !ok {
			return errNoPlace
		}
		if err := o.store(b[:n], off); err != nil {
			return err
		}
		b = b[n:]
		at = at + n
	}
	return nil
}

// store writes bytes at a file offset. It is called concurrently. Many file systems allow one write per file at a time
// and make the other threads spin, so with few cores a mutex saves CPU time. With more cores, store takes no lock and
// lets the kernel run writes in parallel where it can, as on a block device.
func (o *output) store(b []byte, off int64) error {
	if !o.parallel {
		o.writeMu.Lock()
		defer o.writeMu.Unlock()
	}
	_, err := o.file.WriteAt(b, off)
	if errors.Is(err, syscall.ESPIPE) {
		return fmt.Errorf("output %s: %w", o.name, errNoSeeks)
	}
	if err != nil {
		return fmt.Errorf("output: %w", err)
	}
	o.syncer.wrote(o.file, len(b))
	return nil
}

// read fills b from guest offset at, and reports whether it could.
func (o *output) read(b []byte, at int64) bool {
	for done := int64(0); done < int64(len(b)); {
		off, n, ok := o.locate(at+done, int64(len(b))-done)
		if !ok {
			return false
		}
		if m, _ := o.file.ReadAt(b[done:done+n], off); int64(m) < n {
			return false
		}
		done += n
	}
	return true
}

// zeros is a read-only buffer for checking and writing holes.
var zeros [1 << 20]byte

// hole makes n guest bytes read as zeros. Nothing needs to be written in a new file, or for ranges that the layout does
// not store.
func (o *output) hole(at, n int64) error {
	for o.used && n > 0 {
		off, m, ok := o.locate(at, n)
		if ok {
			if err := o.zero(off, m); err != nil {
				return err
			}
		}
		at = at + m
		n = n - m
	}
	return nil
}

// zero clears n bytes of the file, without extending it.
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
			o.writeMu.Lock()
			_, err := o.file.WriteAt(z, off)
			o.writeMu.Unlock()
			if err != nil {
				return fmt.Errorf("output: %w", err)
			}
		}
		off, n = off+int64(len(b)), n-int64(len(b))
	}
	return nil
}

// packedOf returns the name of the file into which an unfinished file is repacked.
func packedOf(partial string) string { return strings.TrimSuffix(partial, ".partial") + ".packed" }

// repack converts the complete disk into a second file, which later gets the final name. The unfinished file is kept
// until then.
func (o *output) repack(ctx context.Context, fn RepackFunc) (err error) {
	disk, err := diskformat.OpenBlob(o.partial)
	if err != nil {
		return fmt.Errorf("output: %w", err)
	}
	defer disk.Close()
	name := packedOf(o.partial)
	if err := os.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("output: %w", err)
	}
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, o.creationMode())
	if err != nil {
		return fmt.Errorf("output: %w", err)
	}
	size, err := fn(ctx, disk, f)
	if err == nil {
		err = errors.Join(resize(f, size), o.setMode(f, o.mode))
	}
	if !o.syncer.off {
		err = errors.Join(err, explainSync(f.Sync()))
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(fmt.Errorf("output: %w", err), os.Remove(name))
	}
	o.packed = name
	return nil
}

// finish writes the layout's metadata and sets the file's length.
func (o *output) finish() error {
	if o.layout == nil {
		return nil
	}
	size, err := o.layout.Finish(o.file)
	if err == nil {
		err = resize(o.file, size)
	}
	return err
}

// close syncs the file unless syncing is off. If the disk is complete, it also renames the file while it still holds
// the lock.
func (o *output) close(complete bool) (err error) {
	defer func() {
		if failed := o.file.Close(); failed != nil {
			err = errors.Join(err, fmt.Errorf("output: %w", failed))
		}
	}()

	if complete {
		err = o.finish()
	}
	if complete && o.name != "" {
		err = errors.Join(err, o.setMode(o.file, o.mode))
	}

	lost := o.syncer.end(o.file)
	if lost != nil && o.name != "" {
		// Data that failed to sync is still correct in the page cache, so the next run would wrongly resume from it.
		lost = errors.Join(explainSync(lost), os.Remove(o.partial))
	}
	if err = errors.Join(err, lost); err != nil {
		return fmt.Errorf("output: %w", err)
	}

	if !complete || o.name == "" {
		return nil
	}

	if err = hostfs.Flush(o.file); err == nil {
		err = o.rename()
	}
	if err != nil {
		return fmt.Errorf("output: %w", err)
	}

	o.removeLeftovers()
	if o.syncer.off {
		return nil
	}
	return atomicfile.SyncDir(filepath.Dir(o.name))
}

func (o *output) rename() error {
	if o.packed == "" {
		return hostfs.Rename(o.partial, o.name)
	}
	if err := hostfs.Rename(o.packed, o.name); err != nil {
		return err
	}
	return os.Remove(o.partial)
}
