package image

import (
	"context"
	"net/url"
	"path"
	"slices"
	"strings"

	"loggia/diskformat"
	"loggia/internal/checksum"
	"loggia/internal/lazyregexp"
	"loggia/internal/remedy"
)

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
	l.image.Descriptor = text

	var disks []*member
	for _, d := range e.Disks {
		if d.File == "" && d.ID == e.bootDisk && d.ID != "" {
			return nil, refuse(diskformat.ErrUnsupported, "disk %.80q is marked for booting, but is blank and has no file; "+
				"choose another one with %s", d.ID, remedy.Member)
		}
		if d.File == "" {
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

		m, err := a.referenced(descriptor, e.Files[i].Href)
		if err != nil {
			return nil, err
		}

		var ok bool
		if m.capacity, ok = d.capacity(); !ok {
			l.warn("ignored the capacity %.40q (units %.40q) of disk %.80q: it is not a number of bytes", d.Capacity, d.Units, d.ID)
		}
		disks = append(disks, m)
	}

	if len(disks) > 0 { // otherwise the archive is searched like any other
		l.image.Warnings = append(l.image.Warnings, e.omissions()...)
		for _, f := range e.Files {
			if m, err := a.referenced(descriptor, f.Href); err == nil {
				m.accounted = true
			}
		}
	}
	return disks, nil
}

// referenced returns the file that a descriptor names. Some exporters escape the name as in a URL.
func (a *archive) referenced(descriptor *member, href string) (*member, error) {
	m, err := a.sibling(descriptor, href)
	if unescaped, invalid := url.PathUnescape(href); err != nil && invalid == nil {
		return a.sibling(descriptor, unescaped)
	}
	return m, err
}

// warnOfUnlisted names the files of an OVA that were not read as disks, and that no other warning has named.
func (l *loader) warnOfUnlisted(a *archive) {
	if len(a.withExtension(".ovf")) == 0 {
		return
	}
	for _, m := range a.list() {
		if !m.accounted && !slices.Contains([]string{".ovf", ".mf", ".cert"}, strings.ToLower(path.Ext(m.name))) {
			l.warn("%s", leftOut(m.name, ""))
		}
	}
}

// noteDescriptor keeps an OVA's descriptor and the capacities of its disks when the user picks one with --member. That flag
// is also the workaround for an invalid descriptor, so errors and warnings are dropped.
func (l *loader) noteDescriptor(a *archive) {
	if descriptors := a.withExtension(".ovf"); len(descriptors) == 1 {
		var quiet loader
		_, _ = quiet.ovfDisks(a, descriptors[0])
		l.image.Descriptor = quiet.image.Descriptor
	}
}

// manifestLine matches "SHA256(disk.vmdk)= HEX". OpenSSL 3 writes "SHA2-256".
var manifestLine = lazyregexp.New(`(?i)^SHA(?:2?-)?(1|256|512) *\((.+)\) *= *([0-9a-f]{40,128})$`)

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
		line = strings.Trim(line, "\ufeff\x00 \t\r\n")
		if line == "" {
			continue
		}
		match := manifestLine().FindStringSubmatch(line)
		if match == nil {
			return refuse(diskformat.ErrInconsistent, "line %.80q: must be SHA1, SHA256 or SHA512, then (NAME)= HEX", line)
		}

		m, err := a.sibling(manifest, match[2])
		if err != nil {
			return err
		}
		if m == manifest { // a file cannot contain its own checksum, but some exporters list one
			continue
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
