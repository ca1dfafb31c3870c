package image

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"loggia/diskformat"
	"loggia/internal/remedy"
)

// openRaw opens a file that has no signature of a readable disk format.
func (l *loader) openRaw(f file, head []byte, format diskformat.Format) (diskformat.Disk, error) {
	if !l.o.AsIs {
		if err := l.checkRaw(f, head, format); err != nil {
			return nil, err
		}
	}
	if l.o.Format != diskformat.Auto && l.o.Format != diskformat.Raw {
		return nil, fmt.Errorf("%w: declared %s, detected %s", diskformat.ErrFormat, l.o.Format, format)
	}
	disk, err := diskformat.PaddedRaw(f.Source, l.diskOptions())
	if err == nil && disk.Size() != f.Size() {
		l.warn("the size, %d bytes, is not a multiple of 512; padded with %d zero bytes", f.Size(), disk.Size()-f.Size())
	}
	return disk, err
}

// checkRaw refuses a file that is recognizably not a complete raw disk.
func (l *loader) checkRaw(f file, head []byte, format diskformat.Format) error {
	override := func(err error) error {
		if f.compressions+f.archives > 0 {
			return remedy.Errorf("%w (unpack it and %s)", err, asIsHint)
		}
		return remedy.Errorf("%w (%s)", err, asIsHint)
	}

	if format != diskformat.Raw {
		return override(foreign{"a " + string(format) + " image", convertWithQemu}.err())
	}

	content, recognized := findStructure(head)
	if !recognized {
		kind, found, err := identifyFile(f, head)
		if err != nil {
			return err
		}
		if found {
			return override(kind.err())
		}
	}

	aligned := f.Size()%diskformat.SectorSize == 0
	extension := diskExtension(f.name)
	switch {
	case content.end > f.Size():
		return override(errTruncated("its "+content.name, content.end, f.Size()))
	case content.backupEnd > f.Size() && f.compressions+f.archives == 0:
		return override(errTruncated("its "+content.name, content.backupEnd, f.Size()))
	case content.backupEnd > f.Size(): // the container was complete, so the image was built this way
		l.warn("the backup GPT is missing; all partitions are complete")
	case extension == ".vhd" && l.o.Format != diskformat.Raw && (content.end == 0 || !aligned):
		return override(refuse(diskformat.ErrTruncated, "the .vhd file has no VHD footer, so it is probably truncated; download it again"))
	case !aligned && !recognized:
		return override(fmt.Errorf("%w: the file has %d bytes and no partition table or filesystem",
			diskformat.ErrUnaligned, f.Size()))
	}

	flatExtent := strings.HasSuffix(strings.ToLower(f.name), "-flat.vmdk")
	if slices.Contains(formatExtensions, extension) && !flatExtent && l.o.Format == diskformat.Auto {
		l.warn("the name says %s, but the content is a raw disk; reading it as raw", extension)
	}
	return nil
}

var (
	formatExtensions      = []string{".qcow2", ".qcow", ".vhd", ".vhdx", ".vmdk", ".vdi", ".ova"}
	rawExtensions         = []string{".raw", ".img", ".iso", ".wic"}
	compressionExtensions = []string{".gz", ".xz", ".zst", ".zstd", ".bz2", ".lz4"}
)

// diskExtension returns the lower-case extension of name, ignoring those of compressors.
func diskExtension(name string) string {
	name = strings.ToLower(name)
	for slices.Contains(compressionExtensions, path.Ext(name)) {
		name = strings.TrimSuffix(name, path.Ext(name))
	}
	return path.Ext(name)
}
