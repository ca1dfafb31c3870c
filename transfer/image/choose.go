package image

import (
	"bytes"
	"cmp"
	"context"
	"path"
	"slices"
	"strings"

	"loggia/diskformat"
	"loggia/internal/remedy"
	"loggia/transfer/codec/stream"
)

// metadataExtensions lists the extensions of binary files that accompany disks. Text files are recognized by content.
var metadataExtensions = []string{".nvram", ".fd", ".sig", ".gpg", ".cert", ".ds_store", ".vmcx", ".vmrs", ".vmgs", ".vmem"}

// identifyArchive uses a member's name to recognize an archive that holds no disk. Such archives can contain files that
// look like disks, for example boot/grub/boot.img.
func identifyArchive(name string) (foreign, bool) {
	_, belowTop, _ := strings.Cut(name, "/")
	for _, name := range []string{name, belowTop} {
		switch name {
		case "etc/os-release", "etc/passwd", "usr/lib/os-release", "bin/sh", "sbin/init":
			return foreign{"a root filesystem archive", buildDisk}, true
		case "oci-layout", "layer.tar":
			return foreign{"a container image", buildDisk}, true
		case "ova.xml":
			return foreign{"a Xen XVA export", "export the disk as a VHD with xe vdi-export"}, true
		}
	}
	return foreign{}, false
}

// choose returns the members to read as disks. If wanted is not in this archive but may be in the nested archive that
// it chose, it returns wanted as stillWanted.
func (l *loader) choose(ctx context.Context, a *archive, wanted string) (_ []*member, stillWanted string, _ error) {
	if m := a.files[cleanName(wanted)]; m != nil && wanted != "" {
		l.noteDescriptor(a)
		return []*member{m}, "", nil
	}
	if descriptors := a.withExtension(".ovf"); len(descriptors) == 1 && wanted == "" {
		if disks, err := l.ovfDisks(a, descriptors[0]); err != nil || len(disks) > 0 {
			return disks, "", descriptors[0].wrap(err)
		}
	}
	disks, err := a.candidates(ctx)
	files := cmp.Or(quoteList(memberNames(a.list())), "none")
	switch {
	case err != nil:
		return nil, "", err
	case len(disks) == 1 && (wanted == "" || isArchiveName(disks[0].name)):
		return disks, wanted, nil
	case wanted != "":
		return nil, "", refuse(diskformat.ErrFormat, "%s %q: not in the archive; its files: %s",
			remedy.Member, wanted, files)
	case len(disks) == 0:
		return nil, "", refuse(diskformat.ErrFormat, "the archive holds no disk image; name one with %s, "+
			"or build a disk from the files with virt-make-fs; its files: %s", remedy.Member, files)
	}
	return nil, "", errSeveralDisks(memberNames(disks))
}

func isArchiveName(name string) bool {
	return slices.Contains([]string{".ova", ".tar", ".tgz", ".txz", ".zip", ".box"}, diskExtension(name))
}

// candidates returns the members that are disks by content or name, and unidentified members that are too large to be
// metadata. It omits the extent files of a VMDK.
func (a *archive) candidates(ctx context.Context) ([]*member, error) {
	var disks, packed, unknown, others []*member
	extents := map[*member]bool{}
	for _, m := range a.list() {
		if slices.Contains(metadataExtensions, strings.ToLower(path.Ext(m.name))) {
			continue
		}

		head, err := m.head(headSize)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return nil, m.wrap(err)
		}
		if diskformat.IsVMDKDescriptor(head) && len(disks) < maxDisks {
			if err := a.markExtents(m, extents); err != nil {
				return nil, m.wrap(err)
			}
		}

		format, err := diskformat.Detect(bytes.NewReader(head))
		if err != nil {
			return nil, m.wrap(err)
		}

		_, structured := findStructure(head)
		_, isForeign := identify(head)
		extension := diskExtension(m.name)
		switch {
		case format != diskformat.Raw, structured,
			slices.Contains(formatExtensions, extension), slices.Contains(rawExtensions, extension):
			disks = append(disks, m)
		case isArchive(head), stream.Detect(head) != stream.None:
			packed = append(packed, m)
		case !isForeign && m.size%diskformat.SectorSize == 0:
			unknown = append(unknown, m)
		default:
			others = append(others, m)
		}
	}

	disks = slices.Concat(disks, largerThan(packed, disks), largerThan(unknown, slices.Concat(disks, others)))
	return slices.DeleteFunc(disks, func(m *member) bool { return extents[m] }), nil
}

// largerThan removes from members those that are not larger than every one of others, and returns the rest.
func largerThan(members, others []*member) []*member {
	var largest int64
	for _, m := range others {
		largest = max(largest, m.size)
	}
	return slices.DeleteFunc(members, func(m *member) bool { return m.size <= largest })
}

// markExtents adds the files that the VMDK descriptor m names to extents.
func (a *archive) markExtents(m *member, extents map[*member]bool) error {
	text, err := m.text()
	if err != nil {
		return err
	}
	descriptor, err := diskformat.ParseVMDKDescriptor(bytes.NewReader(text))
	if err != nil {
		return err
	}
	for _, name := range descriptor.Files() {
		if extent, err := a.sibling(m, name); err == nil { // a missing one is reported if this disk is opened
			extents[extent] = true
		}
	}
	return nil
}
