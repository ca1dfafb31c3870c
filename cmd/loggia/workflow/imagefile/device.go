package imagefile

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"loggia/internal/clierr"
	"loggia/internal/digest"
	"loggia/internal/diskuse"
	"loggia/internal/hostfs"
	"loggia/internal/printable"
	"loggia/internal/progress"
	"loggia/internal/remedy"
	"loggia/transfer/pull"
)

// CheckOutput rejects an output that a pull cannot write, or should not write, such as a device that is in use.
func (o *Output) CheckOutput(out string) error {
	if err := o.checkMode(out); err != nil {
		return err
	}
	if out == Stdio || !IsDevice(out) {
		return CheckReplaceable(out, o.Force)
	}
	uses := diskuse.Probe(out)
	switch {
	case slices.ContainsFunc(uses, func(u diskuse.Use) bool { return u.Exclusive }):
		return clierr.Usagef("%s %s: the device is %s; unmount or release it first", remedy.Output, out, uses)
	case len(uses) > 0 && !o.Force:
		return clierr.Usagef("%s %s: the device is %s; stop that first, or pass %s to overwrite it anyway",
			remedy.Output, out, uses, remedy.Force)
	}
	return nil
}

// CheckReplaceable rejects an output path that a rename cannot replace because it is a mount point. Unless allowInDev
// is set, it also rejects a regular or missing file in /dev, which was probably meant to be a device.
func CheckReplaceable(out string, allowInDev bool) error {
	info, err := os.Stat(out)
	if out == Stdio || err == nil && !info.Mode().IsRegular() {
		return nil
	}
	if err == nil && diskuse.IsMountPoint(out) {
		return clierr.Usagef("%s %s: the file is a mount point, so it cannot be replaced; "+
			"mount its directory instead, or %s", remedy.Output, out, remedy.RedirectOutput)
	}
	if allowInDev || !inDev(out) {
		return nil
	}
	if err == nil {
		return clierr.Usagef("%s %s: this is a regular file in /dev, not a device; remove it, and see lsblk for the devices",
			remedy.Output, out)
	}
	return clierr.Usagef("%s %s: no such device; see lsblk for the devices", remedy.Output, out)
}

// inDev reports whether a file with this name would lie among the device nodes.
func inDev(name string) bool {
	name, err := filepath.Abs(name)
	for links := 0; err == nil && links < 40; links++ { // Linux follows no more
		var dir string
		if dir, err = filepath.EvalSymlinks(filepath.Dir(name)); err != nil {
			break
		}
		target, notLink := os.Readlink(name)
		if notLink != nil {
			dir += "/"
			return strings.HasPrefix(dir, "/dev/") && !strings.HasPrefix(dir, "/dev/shm/") && sameFileSystem(dir, "/dev")
		}
		name = target
		if !filepath.IsAbs(target) {
			name = filepath.Join(dir, target)
		}
	}
	return false
}

func sameFileSystem(a, b string) bool {
	device := func(path string) uint64 {
		info, err := os.Stat(path)
		if err != nil {
			return 0
		}
		identity, _ := hostfs.Identify(path, info)
		return identity.Device
	}
	return device(a) == device(b)
}

// Prepare checks the output just before a disk of size bytes is written to it. It also warns of problems that the
// result will have, such as a mismatched sector size or a stale backup GPT.
func (o *Output) Prepare(ctx context.Context, log progress.Log, out string, disk pull.Source, root digest.Digest, size int64) error {
	o.warnAboutSize(size, log)
	if err := o.CheckOutput(out); err != nil || out == Stdio {
		return err
	}
	if !IsDevice(out) {
		return o.checkFileUnused(out)
	}

	device, err := openBlockDevice(out)
	if err != nil {
		return nil // the pull reports it
	}
	defer device.Close()
	sector := diskuse.SectorSize(device)
	if sector > usualSector { // WarnAfterWrite covers the rare opposite case, without an extra download
		warnOfSectors(log, out, sector, fetchHead(ctx, disk, root))
	}
	if at := oldBackupGPT(device, max(sector, usualSector), size); at > 0 {
		log.Warnf("%[1]s is larger than the disk (%[2]s), and keeps the backup GPT of its former content, from which firmware "+
			"or a tool may restore the old partitions. Afterwards, run sfdisk --relocate gpt-bak-std %[1]s if the disk has "+
			"a GPT, or else wipefs --force --offset %#[3]x %[1]s", out, printable.Size(size), at)
	}
	return nil
}

// WarnAfterWrite warns if a device with 512-byte sectors has received a disk that is partitioned for 4096-byte sectors.
func WarnAfterWrite(log progress.Log, out string) {
	device, err := openBlockDevice(out)
	if err != nil {
		return
	}
	defer device.Close()
	head := make([]byte, headSize)
	if n, _ := device.ReadAt(head, 0); diskuse.SectorSize(device) == usualSector {
		warnOfSectors(log, out, usualSector, head[:n])
	}
}

func openBlockDevice(path string) (*os.File, error) {
	if info, err := os.Stat(path); err != nil || info.Mode().Type() != fs.ModeDevice || path == Stdio {
		return nil, errors.ErrUnsupported
	}
	return os.Open(path)
}

const (
	usualSector  = 512
	largeSector  = 4096
	headSize     = 2 * largeSector // has the GPT header for either sector size
	gptSignature = "EFI PART"
)

func warnOfSectors(log progress.Log, out string, deviceSector int, head []byte) {
	if sectors := tableSectors(head); len(sectors) > 0 && !slices.Contains(sectors, deviceSector) {
		log.Warnf("%s has %d-byte sectors, but the disk's partition table counts %d-byte sectors, so its partitions will not be "+
			"found there. Use a device with %[3]d-byte sectors, or attach this one to a VM that emulates them",
			out, deviceSector, sectors[0])
	}
}

// tableSectors returns the sector sizes for which the start of a disk has a partition table. An MBR does not record its
// sector size, and nearly always has the usual one.
func tableSectors(head []byte) (sizes []int) {
	for _, size := range []int{usualSector, largeSector} {
		if len(head) > size && strings.HasPrefix(string(head[size:]), gptSignature) {
			sizes = append(sizes, size)
		}
	}
	if len(sizes) > 0 || len(head) < usualSector || string(head[510:512]) != "\x55\xaa" {
		return sizes
	}
	for entry := range slices.Chunk(head[446:510], 16) {
		status := entry[0]
		kind := entry[4]
		if status&0x7f != 0 { // not a partition entry, but the boot code of a file system
			return nil
		}
		if kind != 0 {
			sizes = []int{usualSector}
		}
	}
	return sizes
}

// oldBackupGPT returns the offset of a GPT header in the device's last sector, or 0 if there is none or a disk of size
// bytes will overwrite it.
func oldBackupGPT(device *os.File, sector int, size int64) int64 {
	end, err := hostfs.Size(device)
	at := end - int64(sector)
	signature := make([]byte, len(gptSignature))
	if err != nil || at < size {
		return 0
	}
	if _, err := device.ReadAt(signature, at); err != nil || string(signature) != gptSignature {
		return 0
	}
	return at
}

// fetchHead returns the first headSize bytes of a disk, or fewer if they cannot be read.
func fetchHead(ctx context.Context, disk pull.Source, root digest.Digest) []byte {
	var head headWriter
	_, _ = pull.Stream(ctx, disk, &head, pull.Options{Root: root, InFlight: 1}) // it fails once the head is complete
	return head
}

type headWriter []byte

func (h *headWriter) Write(p []byte) (int, error) {
	n := min(len(p), headSize-len(*h))
	*h = append(*h, p[:n]...)
	if len(*h) == headSize {
		return n, io.ErrShortWrite
	}
	return n, nil
}
