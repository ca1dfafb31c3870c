package image

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"

	"loggia/diskformat"
)

// This file indexes v7, ustar, GNU and pax archives. archive/tar is not used because it hides sparse
// maps: holes would have to be read as zeros, which takes an hour for a 10 KiB archive of a 32 TiB disk.

const (
	tarBlock       = 512
	maxTarMetadata = 32 << 20 // bytes of headers and sparse maps in one archive
	maxTarExtents  = 500_000  // data extents of all sparse members
)

// isTar reports whether b starts with a header whose checksum is correct.
func isTar(b []byte) bool {
	if len(b) < tarBlock {
		return false
	}
	var unsigned, signed int64
	for i, c := range b[:tarBlock] {
		if i >= 148 && i < 156 {
			c = ' '
		}
		unsigned, signed = unsigned+int64(c), signed+int64(int8(c))
	}
	want := tarNumber(b[148:156])
	return want > 0 && (want == unsigned || want == signed) && tarNumber(b[124:136]) >= 0
}

// tarNumber decodes an octal or base-256 field. It returns -1 for an invalid one.
func tarNumber(field []byte) int64 {
	if field[0] == 0x80 {
		return parseNumber(fmt.Sprintf("%x", field[1:]), 16)
	}
	return parseNumber("0"+cString(bytes.Trim(field, " \x00")), 8)
}

// parseNumber returns -1 unless s is a number small enough to add to another without overflow.
func parseNumber(s string, base int) int64 {
	n, err := strconv.ParseUint(s, base, 61)
	if err != nil {
		return -1
	}
	return int64(n)
}

func cString(b []byte) string {
	b, _, _ = bytes.Cut(b, []byte{0})
	return string(b)
}

func tarPadded(n int64) int64 { return (n + tarBlock - 1) / tarBlock * tarBlock }

type tarReader struct {
	src        diskformat.Source
	pos        int64
	metadata   int64 // bytes read
	mapNumbers int   // numbers in all sparse maps
}

// tarEntry collects what extension headers say about the next member.
type tarEntry struct {
	name, sparseName string
	size, realSize   string  // decimal
	sparseMajor      string  // "1": the sparse map precedes the data
	sparseMap        []int64 // offset, length, offset, ...
}

// indexTar adds the members of a tar archive to a. Their data stays in src.
func indexTar(ctx context.Context, src diskformat.Source, a *archive) error {
	t := &tarReader{src: src}
	var entry tarEntry
	for t.pos < src.Size() {
		header, err := t.read(tarBlock)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		if isHole(header) {
			return nil
		}
		if !isTar(header) {
			return t.damaged("header")
		}

		switch header[156] {
		case 'x', 'X', 'g', 'L', 'K':
			err = t.readExtension(header, &entry)
		default:
			var m *member
			if m, err = t.readMember(header, &entry); err == nil {
				err = a.add(m)
			}
			entry = tarEntry{}
		}
		if err != nil {
			return err
		}
	}
	return nil // some OVA writers omit the end marker
}

func (t *tarReader) damaged(what string) error {
	return refuse(diskformat.ErrInconsistent, "the tar archive is damaged: invalid %s before offset %d", what, t.pos)
}

// read consumes n bytes of metadata and their padding.
func (t *tarReader) read(n int64) ([]byte, error) {
	t.metadata += n
	if t.metadata > maxTarMetadata {
		return nil, refuse(diskformat.ErrTooLarge, "the tar archive has more than %d MiB of headers; extract the disk first",
			maxTarMetadata>>20)
	}
	b, err := readAt(t.src, t.pos, n)
	t.pos += tarPadded(n)
	return b, err
}

func (t *tarReader) readExtension(header []byte, e *tarEntry) error {
	b, err := t.read(tarNumber(header[124:136]))
	if err != nil {
		return err
	}
	switch header[156] {
	case 'L':
		e.name = cString(b)
	case 'x', 'X':
		return t.parsePax(string(b), e)
	}
	return nil
}

// parsePax parses records of the form "LENGTH KEY=VALUE\n".
func (t *tarReader) parsePax(records string, e *tarEntry) error {
	for records != "" {
		digits, _, _ := strings.Cut(records, " ")
		n := parseNumber(digits, 10)
		if n < int64(len(digits))+2 || n > int64(len(records)) || records[n-1] != '\n' {
			return t.damaged("pax record")
		}
		key, value, _ := strings.Cut(records[len(digits)+1:n-1], "=")
		records = records[n:]

		switch key {
		case "path":
			e.name = value
		case "size":
			e.size = value
		case "GNU.sparse.name":
			e.sparseName = value
		case "GNU.sparse.size", "GNU.sparse.realsize":
			e.realSize = value
		case "GNU.sparse.major":
			e.sparseMajor = value
		case "GNU.sparse.map", "GNU.sparse.offset", "GNU.sparse.numbytes":
			for number := range strings.SplitSeq(value, ",") {
				if err := t.addToMap(e, parseNumber(number, 10)); err != nil {
					return err
				}
			}
		case "SUN.holesdata":
			return errTarDialect
		}
	}
	return nil
}

var errTarDialect = refuse(diskformat.ErrUnsupported,
	"multi-volume tar archives and sparse members in other than GNU formats are not supported; extract the disk first")

func (t *tarReader) addToMap(e *tarEntry, n int64) error {
	if n < 0 {
		return t.damaged("sparse map")
	}
	t.mapNumbers++
	if t.mapNumbers > 2*maxTarExtents {
		return refuse(diskformat.ErrTooLarge, "the tar archive has more than %d sparse extents; extract the disk first", maxTarExtents)
	}
	e.sparseMap = append(e.sparseMap, n)
	return nil
}

func (t *tarReader) readMember(header []byte, e *tarEntry) (*member, error) {
	name := cString(header[:100])
	kind := header[156]
	gnu := hasMagic(header, 257, "ustar  \x00")
	if prefix := cString(header[345:500]); prefix != "" && hasMagic(header, 257, "ustar\x00") {
		name = prefix + "/" + name
	}
	m := &member{name: cmp.Or(e.sparseName, e.name, name)}

	switch {
	case kind >= '1' && kind <= '6': // links, devices, directories and FIFOs have no data
		return m, nil
	case kind == 'M', kind == 'S' && !gnu:
		return nil, errTarDialect
	case kind == 'S':
		if err := t.readHeaderMap(header, e); err != nil {
			return nil, err
		}
	}

	stored := tarNumber(header[124:136])
	if e.size != "" {
		stored = parseNumber(e.size, 10)
	}
	if stored < 0 {
		return nil, t.damaged("size")
	}
	end := t.pos + stored
	if end > t.src.Size() {
		return nil, errTruncated(fmt.Sprintf("tar member %.200q", m.name), end, t.src.Size())
	}

	if kind == '0' || kind == 0 || kind == '7' || kind == 'S' {
		var err error
		if m.src, err = t.content(e, end); err != nil {
			return nil, err
		}
		m.size = m.src.Size()
	}
	t.pos = tarPadded(end)
	return m, nil
}

// readHeaderMap reads an old GNU sparse map: 4 extents in the header and 21 in each further block.
// A flag after the extents says whether another block follows.
func (t *tarReader) readHeaderMap(header []byte, e *tarEntry) error {
	const field = 12
	e.realSize = strconv.FormatInt(tarNumber(header[483:495]), 10)
	for b := header[386:483]; ; {
		for rest := b; len(rest) > field && rest[0] != 0; rest = rest[field:] {
			if err := t.addToMap(e, tarNumber(rest[:field])); err != nil {
				return err
			}
		}
		if b[len(b)-1] == 0 {
			return nil
		}
		block, err := t.read(tarBlock)
		if err != nil {
			return err
		}
		b = block[:21*2*field+1]
	}
}

// readDataMap reads a GNU 1.0 sparse map: lines with the number of extents, then offsets and lengths.
func (t *tarReader) readDataMap(e *tarEntry) error {
	text := ""
	for count := int64(-1); count < 0 || int64(len(e.sparseMap)) < 2*count; {
		if !strings.Contains(text, "\n") {
			block, err := t.read(tarBlock)
			if err != nil {
				return err
			}
			text += string(block)
		}
		var line string
		line, text, _ = strings.Cut(text, "\n")
		if n := parseNumber(line, 10); count < 0 && n >= 0 {
			count = n
		} else if err := t.addToMap(e, n); err != nil {
			return err
		}
	}
	return nil
}

// content returns the member whose stored bytes are between t.pos and end.
func (t *tarReader) content(e *tarEntry, end int64) (diskformat.Source, error) {
	if e.realSize == "" && e.sparseMajor == "" && len(e.sparseMap) == 0 {
		return diskformat.Assemble(end-t.pos, diskformat.Piece{Length: end - t.pos, Source: t.src, Offset: t.pos}), nil
	}
	if e.sparseMajor == "1" {
		if err := t.readDataMap(e); err != nil {
			return nil, err
		}
	}
	size := parseNumber(e.realSize, 10)
	offset := t.pos
	previousEnd := int64(0)
	pieces := make([]diskformat.Piece, 0, len(e.sparseMap)/2)
	for rest := e.sparseMap; len(rest) >= 2; rest = rest[2:] {
		at, length := rest[0], rest[1]
		if at < previousEnd || at+length > size {
			return nil, t.damaged("sparse map")
		}
		if length > 0 {
			pieces = append(pieces, diskformat.Piece{At: at, Length: length, Source: t.src, Offset: offset})
		}
		previousEnd = at + length
		offset = offset + length
	}
	if size < 0 || offset != end || len(e.sparseMap)%2 != 0 {
		return nil, t.damaged("sparse map")
	}
	return diskformat.Assemble(size, pieces...), nil
}
