package libvirt

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"loggia/agent/driver"
)

// checkUnused returns an ErrInUse unless it can tell that no domain and no volume depends on the files.
// libvirt itself deletes a volume without looking for either.
func (d *libvirt) checkUnused(ctx context.Context, files []string) error {
	s := usageSearch{libvirt: d, files: files, checked: map[[2]string]bool{}}
	err := s.checkDomains(ctx)
	if err == nil {
		err = s.checkPools(ctx)
	}
	if err != nil && !errors.Is(err, driver.ErrInUse) {
		return fmt.Errorf("may be %w: %w", driver.ErrInUse, err)
	}
	return err
}

// usageSearch looks for users of some files. Its methods return an ErrInUse for the first one.
type usageSearch struct {
	*libvirt
	files   []string
	checked map[[2]string]bool // the paths and formats of the disks whose backing chains it has read
}

func (s usageSearch) isWanted(file string) bool {
	return slices.ContainsFunc(s.files, func(wanted string) bool { return sameFile(wanted, file) })
}

// checkDomains reads every definition from which a domain runs or can start.
func (s usageSearch) checkDomains(ctx context.Context) error {
	domains, err := s.list(ctx, "list", "--all", "--uuid")
	if err != nil {
		return err
	}
	saved, err := s.list(ctx, "list", "--all", "--uuid", "--with-managed-save")
	if err != nil {
		return err
	}

	for _, uuid := range domains {
		domain := "--domain=" + uuid
		commands := [][]string{{"dumpxml", domain}, {"dumpxml", domain, "--inactive"}}
		if slices.Contains(saved, uuid) {
			commands = append(commands, []string{"managedsave-dumpxml", domain})
		}
		snapshots, err := s.list(ctx, "snapshot-list", domain, "--name")
		if err != nil {
			return err
		}
		for _, name := range snapshots {
			commands = append(commands, []string{"snapshot-dumpxml", domain, "--snapshotname=" + name})
		}

		for _, args := range commands {
			out, err := s.virsh(ctx, args...)
			if err != nil {
				return err
			}
			if err := s.checkDefinition(ctx, out); err != nil {
				return err
			}
		}
	}
	return nil
}

// definition is the XML of a domain or of a snapshot.
type definition struct {
	Name          string       `xml:"name"`
	Disks         []disk       `xml:"devices>disk"`
	SnapshotDisks []disk       `xml:"disks>disk"`
	Domain        []definition `xml:"domain"`
	Inactive      []definition `xml:"inactiveDomain"`
}

// disk is a disk element, or the backingStore or mirror element within one.
type disk struct {
	Driver struct {
		Type string `xml:"type,attr"`
	} `xml:"driver"`
	Format struct {
		Type string `xml:"type,attr"`
	} `xml:"format"`
	Source struct {
		File     string `xml:"file,attr"`
		Device   string `xml:"dev,attr"`
		Pool     string `xml:"pool,attr"`
		Volume   string `xml:"volume,attr"`
		Protocol string `xml:"protocol,attr"`
	} `xml:"source"`
	Backing *disk `xml:"backingStore"` // an empty one ends the chain
	Mirror  *disk `xml:"mirror"`       // the target of a running block job
}

func (s usageSearch) checkDefinition(ctx context.Context, text []byte) error {
	var root definition
	if err := xml.NewDecoder(bytes.NewReader(text)).Decode(&root); err != nil {
		return fmt.Errorf("the XML of a domain: %w", err)
	}
	user := fmt.Sprintf("the domain %q", root.Name)
	disks := slices.Concat(root.Disks, root.SnapshotDisks)
	for _, domain := range slices.Concat(root.Domain, root.Inactive) {
		user = fmt.Sprintf("the snapshot %q of the domain %q", root.Name, domain.Name)
		disks = append(disks, domain.Disks...)
	}
	for _, d := range disks {
		switch uses, err := s.diskUses(ctx, &d); {
		case err != nil:
			return fmt.Errorf("%s: %w", user, err)
		case uses:
			return fmt.Errorf("%w by %s", driver.ErrInUse, user)
		}
	}
	return nil
}

// diskUses follows both the backing chain in the XML, which a stopped domain often lacks, and the one in the images.
func (s usageSearch) diskUses(ctx context.Context, d *disk) (bool, error) {
	if d == nil {
		return false, nil
	}
	for _, next := range []*disk{d.Backing, d.Mirror} {
		if uses, err := s.diskUses(ctx, next); uses || err != nil {
			return uses, err
		}
	}

	file := cmp.Or(d.Source.File, d.Source.Device)
	format := cmp.Or(d.Format.Type, d.Driver.Type, "raw")
	if d.Source.Volume != "" {
		out, err := s.virsh(ctx, "vol-path", "--pool="+d.Source.Pool, "--vol="+d.Source.Volume)
		if err != nil {
			return false, err
		}
		file = strings.TrimSpace(string(out))
	}

	switch {
	case s.isWanted(file):
		return true, nil
	case format == "raw": // has no backing file, whatever header the guest has written
		return false, nil
	case d.Source.Protocol != "" && d.Backing == nil:
		return false, fmt.Errorf("the backing files of a %s disk on %s are unknown", format, d.Source.Protocol)
	case file == "", s.checked[[2]string{file, format}]:
		return false, nil
	}

	s.checked[[2]string{file, format}] = true
	return s.chainUses(ctx, file, format)
}

func (s usageSearch) chainUses(ctx context.Context, file, format string) (bool, error) {
	if !strings.HasPrefix(file, "/") { // qemu-img could take it for a protocol
		return false, fmt.Errorf("the disk %q has no absolute path", file)
	}
	out, err := s.runner.Run(ctx, nil, "qemu-img", "info", "--force-share", "--backing-chain", "--output=json", "--format="+format, file)
	if err != nil {
		return false, err
	}
	var chain []struct{ Filename string }
	if err := json.Unmarshal(out, &chain); err != nil {
		return false, fmt.Errorf("qemu-img info %s: %w", file, err)
	}
	for _, image := range chain {
		if !strings.HasPrefix(image.Filename, "/") {
			return false, fmt.Errorf("%s depends on %q, which is not a plain file", file, image.Filename)
		}
		if s.isWanted(image.Filename) {
			return true, nil
		}
	}
	return false, nil
}

// checkPools finds overlays that no domain has attached. It reads the directories, because a pool's listing may be outdated.
func (s usageSearch) checkPools(ctx context.Context) error {
	pools, err := s.list(ctx, "pool-list", "--all", "--uuid")
	if err != nil {
		return err
	}
	for _, uuid := range pools {
		p, err := s.readPool(ctx, uuid)
		if err != nil {
			return err
		}
		if !p.hasFiles() {
			continue
		}
		entries, err := os.ReadDir(p.Path)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		for _, entry := range entries {
			switch backing, err := backingFile(filepath.Join(p.Path, entry.Name())); {
			case err != nil && !errors.Is(err, os.ErrNotExist):
				return err
			case s.isWanted(backing):
				return fmt.Errorf("%w by the volume %q of the pool %q", driver.ErrInUse, entry.Name(), p.Name)
			}
		}
	}
	return nil
}

// backingFile returns the backing file of a qcow2 file, and "" for any other file. The format of an unattached volume is
// unknown and a guest may have written its header, so qemu-img, which opens the files that a header names, is not used.
func backingFile(file string) (string, error) {
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() {
		return "", err
	}
	f, err := os.Open(file)
	if err != nil {
		return "", err
	}
	defer f.Close()
	name, err := qcow2BackingName(f)
	if name == "" || strings.HasPrefix(name, "/") {
		return name, err
	}
	return filepath.Dir(file) + "/" + name, nil // not cleaned, because ".." may follow a link
}

func qcow2BackingName(r io.ReaderAt) (string, error) {
	const maxOffset, maxLength = 2 << 20, 1023 // the name is in the first cluster
	var header [20]byte
	if _, err := r.ReadAt(header[:], 0); err != nil || string(header[:4]) != "QFI\xfb" {
		return "", ignoreEOF(err)
	}
	offset, length := binary.BigEndian.Uint64(header[8:]), binary.BigEndian.Uint32(header[16:])
	if offset == 0 || offset > maxOffset || length > maxLength {
		return "", nil
	}
	name := make([]byte, length)
	if _, err := r.ReadAt(name, int64(offset)); err != nil {
		return "", ignoreEOF(err)
	}
	return string(name), nil
}

func ignoreEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
