package image

import (
	"context"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	"loggia/diskformat"
	"loggia/internal/checksum"
)

const (
	maxMembers    = 10_000
	maxMemberName = 4096    // bytes
	maxTextMember = 4 << 20 // bytes of an OVF descriptor or manifest
)

var errTooManyMembers = refuse(diskformat.ErrTooLarge, "the archive has too many members (the limit is %d); "+
	"extract the disk first, or if it is a root filesystem, %s", maxMembers, buildDisk)

// member is an entry of an archive. Only regular files have a size.
type member struct {
	name string
	size int64
	src  diskformat.Source             // nil until a zip member is extracted
	open func() (io.ReadCloser, error) // reads a zip member

	capacity float64        // bytes that an OVF descriptor declares for this disk, or 0
	verified []checksum.Sum // checksums that matched; a repeated manifest line is skipped

	accounted bool // it is a part of a disk, or a warning has named it
}

// head returns the first n bytes, or fewer if the member is shorter.
func (m *member) head(n int64) ([]byte, error) {
	if m.src != nil {
		return readAt(m.src, 0, min(n, m.size))
	}
	r, err := m.open()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(io.LimitReader(r, n))
}

// text returns the contents of a member of at most maxTextMember bytes.
func (m *member) text() ([]byte, error) {
	if m.size > maxTextMember {
		return nil, refuse(diskformat.ErrTooLarge, "the file has %d bytes; the limit is %d", m.size, maxTextMember)
	}
	return m.head(maxTextMember + 1) // reaching the end verifies a zip's CRC
}

func (m *member) wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("member %.200q: %w", m.name, err)
}

// archive is the index of a tar or zip file.
type archive struct {
	files   map[string]*member // regular files; as in tar, the last of several with one name wins
	entries int
	foreign foreign // set if the member names show that the archive holds no disks
}

func isArchive(head []byte) bool { return isTar(head) || isZip(head) }

func cleanName(name string) string { return path.Clean("/" + name)[1:] }

func (a *archive) add(m *member) error {
	a.entries++
	if a.entries > maxMembers {
		return errTooManyMembers
	}
	if len(m.name) > maxMemberName {
		return refuse(diskformat.ErrTooLarge, "a member name is longer than %d bytes", maxMemberName)
	}
	m.name = cleanName(m.name)
	if kind, ok := identifyArchive(m.name); ok {
		a.foreign = kind
	}
	if m.src != nil || m.open != nil {
		a.files[m.name] = m
	}
	return nil
}

// list returns the non-empty files in name order, without the resource forks that macOS adds.
func (a *archive) list() []*member {
	var list []*member
	for _, name := range slices.Sorted(maps.Keys(a.files)) {
		if m := a.files[name]; m.size > 0 && !strings.HasPrefix(path.Base(name), "._") {
			list = append(list, m)
		}
	}
	return list
}

func (a *archive) withExtension(extension string) []*member {
	return slices.DeleteFunc(a.list(), func(m *member) bool { return !strings.EqualFold(path.Ext(m.name), extension) })
}

// sibling returns the file that m refers to by a relative name.
func (a *archive) sibling(m *member, name string) (*member, error) {
	if found := a.files[cleanName(path.Join(path.Dir(m.name), name))]; found != nil {
		return found, nil
	}
	return nil, refuse(diskformat.ErrExternal, "%.200q is missing from the archive", name)
}

func memberNames(members []*member) []string {
	var names []string
	for _, m := range members {
		names = append(names, m.name)
	}
	return names
}

func (l *loader) addArchive(ctx context.Context, f file, head []byte) (err error) {
	f.archives++
	if f.archives > maxArchives {
		return refuse(diskformat.ErrFormat, "more than %d nested archives; extract the disk first", maxArchives)
	}

	a := &archive{files: map[string]*member{}}
	if isTar(head) {
		err = indexTar(ctx, f.Source, a)
	} else if err = l.spend(f.Size()); err == nil {
		err = indexZip(f.Source, a)
	}
	if a.foreign != (foreign{}) && f.wanted == "" {
		return a.foreign.err()
	}
	if err != nil {
		return err
	}

	chosen, wanted, err := l.choose(ctx, a, f.wanted)
	if err != nil {
		return err
	}
	if err := l.verifyManifests(ctx, a); err != nil {
		return err
	}

	for _, m := range chosen {
		m.accounted = true
		inner := file{
			name:         m.name,
			member:       m.name,
			wanted:       wanted,
			compressions: f.compressions,
			archives:     f.archives,
			capacity:     m.capacity,
		}
		if len(chosen) > 1 {
			inner.archives = maxArchives // forbid nested archives, so that each member is exactly one disk
		}
		inner.sibling = func(name string) (diskformat.Source, error) {
			extent, err := a.sibling(m, name)
			if err != nil {
				return nil, err
			}
			extent.accounted = true
			return l.extract(ctx, extent)
		}

		if inner.Source, err = l.extract(ctx, m); err != nil {
			return m.wrap(err)
		}
		if err := l.add(ctx, inner); err != nil {
			return m.wrap(err)
		}
	}
	if f.wanted == "" {
		l.warnOfUnlisted(a)
	}
	return nil
}

// extract returns a member's contents for random access. It decompresses a zip member into a scratch file once.
func (l *loader) extract(ctx context.Context, m *member) (diskformat.Source, error) {
	if err := l.checkUnpackedSize(m.size); err != nil {
		return nil, err
	}
	if m.src != nil {
		return m.src, nil
	}
	if m.size > l.budget {
		return nil, l.spend(m.size) // fail before doing the work
	}
	r, err := m.open()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	s, err := l.spool(l.track(ctx, r, m.size))
	if err != nil {
		return nil, err
	}
	m.src = s.source()
	return m.src, nil
}
