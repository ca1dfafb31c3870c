package image

import (
	"bytes"
	"context"
	"encoding/xml"
	"io"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"

	"loggia/diskformat"
	"loggia/internal/checksum"
)

// maxDisks limits the disks of an OVA. Each keeps its tables in memory while the image is open.
const maxDisks = 16

// ovfEnvelope is the part of an OVF descriptor that locates the disks.
type ovfEnvelope struct {
	Files []ovfFile `xml:"References>File"`
	Disks []ovfDisk `xml:"DiskSection>Disk"`
	// References such as "ovf:/disk/vmdisk1", from OVF 1 and OVF 2.
	Items        []string  `xml:"VirtualSystem>VirtualHardwareSection>Item>HostResource"`
	StorageItems []string  `xml:"VirtualSystem>VirtualHardwareSection>StorageItem>HostResource"`
	Collection   *struct{} `xml:"VirtualSystemCollection"`
}

type ovfFile struct {
	ID        string `xml:"id,attr"`
	Href      string `xml:"href,attr"`
	ChunkSize string `xml:"chunkSize,attr"`
}

type ovfDisk struct {
	ID     string `xml:"diskId,attr"`
	File   string `xml:"fileRef,attr"`
	Parent string `xml:"parentRef,attr"`
}

// parseOVF parses a descriptor and sorts its disks in the order in which the machine lists them.
func parseOVF(text []byte) (ovfEnvelope, error) {
	var e ovfEnvelope
	decoder := xml.NewDecoder(bytes.NewReader(bytes.ToValidUTF8(text, []byte("?"))))
	decoder.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil } // only ASCII matters
	if err := decoder.Decode(&e); err != nil {
		return e, refuse(diskformat.ErrInconsistent, "invalid OVF descriptor (%.200q); choose a disk with --member", err)
	}
	if len(e.Disks) > maxDisks {
		return e, refuse(diskformat.ErrTooLarge, "the OVA has %d disks and the limit is %d; choose one with --member",
			len(e.Disks), maxDisks)
	}
	attached := slices.Concat(e.Items, e.StorageItems)
	position := func(d ovfDisk) int {
		if i := slices.IndexFunc(attached, func(ref string) bool { return path.Base(strings.TrimSpace(ref)) == d.ID }); i >= 0 {
			return i
		}
		return len(attached)
	}
	slices.SortStableFunc(e.Disks, func(a, b ovfDisk) int { return position(a) - position(b) })
	return e, nil
}

// ovfDisks returns the disks of the machine that a descriptor describes, or none if it describes several.
func (l *loader) ovfDisks(a *archive, descriptor *member) ([]*member, error) {
	text, err := descriptor.text()
	if err != nil {
		return nil, err
	}
	e, err := parseOVF(text)
	if err != nil || e.Collection != nil {
		return nil, err
	}
	var disks []*member
	for _, d := range e.Disks {
		if d.File == "" {
			l.warn("skipped disk %.80q of the OVA: it is blank and has no file", d.ID)
			continue
		}
		i := slices.IndexFunc(e.Files, func(f ovfFile) bool { return f.ID == d.File })
		if i < 0 {
			return nil, refuse(diskformat.ErrInconsistent, "disk %.80q refers to the unknown file %.80q", d.ID, d.File)
		}
		if d.Parent != "" || e.Files[i].ChunkSize != "" {
			return nil, refuse(diskformat.ErrUnsupported, "disk %.80q is a delta disk or is stored in chunks; "+
				"export it again with ovftool", d.ID)
		}
		m, err := a.sibling(descriptor, e.Files[i].Href)
		if unescaped, invalid := url.PathUnescape(e.Files[i].Href); err != nil && invalid == nil {
			m, err = a.sibling(descriptor, unescaped)
		}
		if err != nil {
			return nil, err
		}
		disks = append(disks, m)
	}
	return disks, nil
}

// manifestLine matches "SHA256(disk.vmdk)= HEX". OpenSSL 3 writes "SHA2-256".
var manifestLine = regexp.MustCompile(`(?i)^SHA(?:2?-)?(1|256|512) *\((.+)\) *= *([0-9a-f]{40,128})$`)

// verifyManifests checks every file that the manifest of an OVA lists.
func (l *loader) verifyManifests(ctx context.Context, a *archive) error {
	if len(a.withExtension(".ovf")) == 0 {
		return nil
	}
	for _, manifest := range a.withExtension(".mf") {
		if err := l.verifyManifest(ctx, a, manifest); err != nil {
			return manifest.wrap(err)
		}
	}
	return nil
}

func (l *loader) verifyManifest(ctx context.Context, a *archive, manifest *member) error {
	text, err := manifest.text()
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(text)) {
		if line = strings.Trim(line, "\ufeff\x00 \t\r\n"); line == "" {
			continue
		}
		match := manifestLine.FindStringSubmatch(line)
		if match == nil {
			return refuse(diskformat.ErrInconsistent, "line %.80q: must be SHA1, SHA256 or SHA512, then (NAME)= HEX", line)
		}
		m, err := a.sibling(manifest, match[2])
		if err != nil {
			return err
		}
		want := checksum.Sum{Algorithm: "sha" + match[1], Hex: strings.ToLower(match[3])}
		if slices.Contains(m.verified, want) {
			continue
		}
		src, err := l.extract(ctx, m)
		if err == nil {
			err = l.verify(ctx, src, want)
		}
		if err != nil {
			return m.wrap(err)
		}
		m.verified = append(m.verified, want)
	}
	return nil
}
