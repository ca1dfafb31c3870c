package libvirt

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"loggia/agent/driver"
	"loggia/internal/atomicfile"
	"loggia/internal/feedformat"
)

const (
	// variablePrefix begins the keys of driver.Object.Data that the pointer file holds.
	variablePrefix = "IMAGE_"

	bootUEFI       = "uefi,firmware.feature0.name=secure-boot,firmware.feature0.enabled=no"
	bootSecureUEFI = "uefi,firmware.feature0.name=secure-boot,firmware.feature0.enabled=yes," +
		"firmware.feature1.name=enrolled-keys,firmware.feature1.enabled=yes"
)

// variables returns what virt-install needs to know about a release. A volume cannot hold these settings.
func variables(r driver.Release, files []string, format string) map[string]string {
	v := map[string]string{
		"IMAGE_VERSION": driver.Number(r.Version),
		"IMAGE_FORMAT":  format,
		"IMAGE_ARCH":    feedformat.Identity{Architecture: r.Architecture}.KernelArchitecture(),
		"IMAGE_OS_TYPE": "linux", "IMAGE_OSINFO": "linux2020",
		"IMAGE_FIRMWARE": "bios", "IMAGE_BOOT": "hd",
		"IMAGE_TPM": "none",
	}

	if r.OSType == "Windows" {
		v["IMAGE_OS_TYPE"], v["IMAGE_OSINFO"] = "windows", "win2k19"
	}
	switch {
	case r.UEFI && r.SecureBoot:
		v["IMAGE_FIRMWARE"], v["IMAGE_BOOT"] = "uefi-secureboot", bootSecureUEFI
	case r.UEFI:
		v["IMAGE_FIRMWARE"], v["IMAGE_BOOT"] = "uefi", bootUEFI
	}
	if r.TPM {
		v["IMAGE_TPM"] = "default"
	}

	for i, disk := range r.Disks {
		name := "IMAGE_DISK"
		if disk.LUN >= 0 {
			name = "IMAGE_LUN" + strconv.Itoa(disk.LUN)
		}
		v[name], v[name+"_GIB"] = files[i], strconv.FormatInt((disk.Size+1<<30-1)>>30, 10)
	}
	return v
}

// pointer is the file that names the current version. It holds assignments for a POSIX shell.
type pointer struct {
	path   string
	header string // its first line
}

const headerStart = "# Written by loggia agent "

func newPointer(dir string, env driver.Env) pointer {
	return pointer{filepath.Join(dir, env.Name+"-"+env.Channel+".env"), fmt.Sprintf("%s(%q)\n", headerStart, env.WorkDir)}
}

func (p pointer) text(o *driver.Object) string {
	text := p.header
	for _, name := range slices.Sorted(maps.Keys(o.Data)) {
		if strings.HasPrefix(name, variablePrefix) {
			text += fmt.Sprintf("%s='%s'\n", name, strings.ReplaceAll(o.Data[name], `'`, `'\''`))
		}
	}
	return text
}

// read returns the file's text, which is empty if there is no file.
func (p pointer) read() (string, error) {
	text, err := os.ReadFile(p.path)
	if errors.Is(err, os.ErrNotExist) {
		err = nil
	}
	return string(text), err
}

// diskOf returns the OS disk that an agent's pointer names, or "". Such a path needs no escapes.
func diskOf(text string) string {
	_, rest, _ := strings.Cut(text, "\nIMAGE_DISK='")
	if disk, _, ok := strings.Cut(rest, "'"); ok && strings.HasPrefix(text, headerStart) {
		return disk
	}
	return ""
}

func pointsTo(text string, objects ...driver.Object) bool {
	return slices.ContainsFunc(objects, func(o driver.Object) bool { return o.ID != "" && o.ID == diskOf(text) })
}

// dangles reports whether an agent's pointer names a volume that is gone.
func dangles(text string) bool { return diskOf(text) != "" && !exists(diskOf(text)) }

// owns tells the agent's file from a user's and from that of another agent. The header alone would not do, since it
// changes with the state directory and the followed gallery.
func (p pointer) owns(text string, owned []driver.Object) bool {
	return strings.HasPrefix(text, p.header) || pointsTo(text, owned...) || dangles(text)
}

func (p pointer) errForeign() error {
	return fmt.Errorf("%s exists, and this agent did not write it or has lost its record: "+
		"delete it, or set another name in the agent's configuration", p.path)
}

// set makes the file name an object, or deletes it if to is nil. It leaves a foreign file alone.
func (p pointer) set(to *driver.Object, owned []driver.Object) error {
	old, err := p.read()
	if err != nil {
		return err
	}
	isOwned := p.owns(old, owned)
	switch {
	case to == nil && isOwned:
		if err := os.Remove(p.path); err != nil {
			return err
		}
		return atomicfile.SyncDir(filepath.Dir(p.path))
	case to == nil, old == p.text(to):
		return nil
	case exists(p.path) && !isOwned:
		return p.errForeign()
	}
	return atomicfile.Write(p.path, []byte(p.text(to)), 0o644)
}

// removeEarlier deletes the pointers that an earlier path has left beside the objects, since they would never move again.
func (p pointer) removeEarlier(owned []driver.Object) (err error) {
	for _, o := range owned {
		if dir := filepath.Dir(o.Files[0]); !sameFile(dir, filepath.Dir(p.path)) {
			err = errors.Join(err, pointer{filepath.Join(dir, filepath.Base(p.path)), p.header}.set(nil, owned))
		}
	}
	return err
}
