package bundle

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"

	"loggia/internal/digest"
)

const (
	magic      = "LgBn"
	version    = 1
	headerSize = 12

	maxDisks       = 65
	maxDescription = 1 << 20
)

// Errors for a rejected bundle.
var (
	// ErrFormat means that the input is not a bundle.
	ErrFormat = errors.New("not a Loggia bundle")
	// ErrVersion means that the bundle's format is newer than this release supports.
	ErrVersion = errors.New("unknown bundle format version")
	// ErrTruncated means that the input ends before the bundle does.
	ErrTruncated = errors.New("the bundle is truncated")
	// ErrCorrupt means that the bundle does not match its checksums, or breaks a rule or limit of the format.
	ErrCorrupt = errors.New("the bundle is corrupt or was altered")
)

func corrupt(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrCorrupt, fmt.Sprintf(format, args...))
}

// encodeHeader returns everything that precedes the first disk.
func encodeHeader(disks int, description []byte) ([]byte, error) {
	if err := checkLimits(disks, int64(len(description))); err != nil {
		return nil, err
	}
	b := binary.LittleEndian.AppendUint16(append([]byte(magic), version, 0), uint16(disks))
	b = append(binary.LittleEndian.AppendUint32(b, uint32(len(description))), description...)
	sum := digest.Of(b)
	return append(b, sum[:]...), nil
}

func checkLimits(disks int, description int64) error {
	if disks < 1 || disks > maxDisks {
		return fmt.Errorf("%d disks; a bundle holds 1 to %d", disks, maxDisks)
	}
	if description > maxDescription {
		return fmt.Errorf("a description of %d bytes; the limit is %d", description, maxDescription)
	}
	return nil
}

func readHeader(r io.Reader) (disks int, description []byte, err error) {
	b := make([]byte, headerSize)
	n, err := io.ReadFull(r, b)
	switch {
	case err == io.EOF:
		return 0, nil, fmt.Errorf("%w: it is empty", ErrTruncated)
	case !strings.HasPrefix(magic, string(b[:min(n, len(magic))])):
		return 0, nil, ErrFormat
	case err != nil:
		return 0, nil, truncated(err, "in its header")
	case b[4] != version:
		return 0, nil, fmt.Errorf("%w %d: this release reads version %d", ErrVersion, b[4], version)
	case b[5] != 0:
		return 0, nil, corrupt("a reserved byte is set")
	}
	disks, length := int(binary.LittleEndian.Uint16(b[6:])), binary.LittleEndian.Uint32(b[8:])
	if err := checkLimits(disks, int64(length)); err != nil {
		return 0, nil, corrupt("%v", err)
	}
	b = append(b, make([]byte, length+digest.Size)...)
	if _, err := io.ReadFull(r, b[headerSize:]); err != nil {
		return 0, nil, truncated(err, "in its header")
	}
	end := len(b) - digest.Size
	if digest.Of(b[:end]) != digest.Digest(b[end:]) {
		return 0, nil, corrupt("its header does not match its checksum")
	}
	return disks, b[headerSize:end], nil
}

// truncated turns the end of the input into ErrTruncated.
func truncated(err error, where string) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: it ends %s", ErrTruncated, where)
	}
	return err
}
