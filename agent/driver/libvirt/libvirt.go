// Package libvirt installs versions as volumes of a directory pool, for use as backing files.
//
// A pointer file names the current version. A link would not do: moving it would corrupt every overlay that was created
// through it.
package libvirt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"

	"loggia/agent/driver"
	"loggia/agent/driver/directory"
	"loggia/internal/lazyregexp"
)

// Config is the driver's section of the agent's configuration.
type Config struct {
	Pool   string `yaml:"pool"`
	Path   string `yaml:"path"`   // the pool's directory
	Format string `yaml:"format"` // qcow2 (the default) or raw
	URI    string `yaml:"uri"`    // of a daemon on this host; default qemu:///system
}

var (
	plainName = lazyregexp.New(`^\w[\w.-]{0,127}$`)
	plainPath = regexp.MustCompile(`^/[\w./+@-]+$`) // needs no quoting in an option of virt-install
	localURI  = regexp.MustCompile(`^qemu(\+unix)?:///\S+$`)
)

type libvirt struct {
	Config
	runner  driver.Runner
	files   directory.Files // creates, recognizes and deletes the volumes' files
	pointer pointer
}

// New checks the configuration. It does not contact libvirt.
func New(c Config, env driver.Env) (driver.Driver, error) {
	c.Format = cmp.Or(c.Format, "qcow2")
	c.URI = cmp.Or(c.URI, "qemu:///system")
	for _, field := range [][2]string{{"pool", c.Pool}, {"name", env.Name}, {"channel", env.Channel}} {
		if !plainName().MatchString(field[1]) {
			return nil, fmt.Errorf("%s %q: use 1 to 128 letters, digits, '_', '.' and '-', and do not start with '.' or '-'",
				field[0], field[1])
		}
	}
	switch {
	case !plainPath.MatchString(c.Path):
		return nil, fmt.Errorf("path %q: give the absolute path of the pool's directory, with only letters, digits and _./+@-", c.Path)
	case c.Format != "qcow2" && c.Format != "raw":
		return nil, fmt.Errorf("format %q: use qcow2 or raw", c.Format)
	case !localURI.MatchString(c.URI):
		return nil, fmt.Errorf("uri %q: the agent writes local files, so use a local QEMU connection such as qemu:///system", c.URI)
	}
	c.Path = path.Clean(c.Path)
	files, err := directory.NewFiles(directory.Config{Path: c.Path, Format: c.Format}, env, downloadsDir)
	if err != nil {
		return nil, err
	}
	return &libvirt{Config: c, runner: env.Runner, files: files, pointer: newPointer(c.Path, env)}, nil
}

// downloadsDir is the subdirectory for downloads and the inventory, because a pool lists hidden files too.
const downloadsDir = ".downloads"

func (d *libvirt) Staging() driver.Staging {
	staging := d.files.Staging()
	staging.Dir = path.Join(d.Path, downloadsDir)
	return staging
}

func (d *libvirt) Plan(ctx context.Context, r driver.Release) (driver.Object, error) {
	if err := d.checkPool(ctx); err != nil {
		return driver.Object{}, err
	}
	o, err := d.files.Plan(ctx, r)
	if err != nil {
		return driver.Object{}, err
	}
	data := variables(r, o.Files, d.Format)
	maps.Copy(data, o.Data)
	o.Data = data
	return o, nil
}

func (d *libvirt) Install(ctx context.Context, o driver.Object, r driver.Release) error {
	if r.Encrypted {
		if err := d.giveToQEMU(ctx, r.Disks); err != nil {
			return err
		}
	}
	if err := d.files.Install(ctx, o, r); err != nil {
		return err
	}
	return d.syncPool(ctx, o.Files)
}

// Inspect also refreshes the pool if it is out of date, since the agent may have been killed after it changed the files.
func (d *libvirt) Inspect(ctx context.Context, o driver.Object) (driver.State, error) {
	state, err := d.files.Inspect(ctx, o)
	if err != nil {
		return state, err
	}
	return state, d.syncPool(ctx, o.Files)
}

func (d *libvirt) Switch(ctx context.Context, to *driver.Object, owned []driver.Object) error {
	_, _ = d.files.List(owned) // adds those that another channel has installed to the inventory
	if err := errors.Join(d.pointer.set(to, owned), d.pointer.removeEarlier(owned)); err != nil {
		return err
	}
	return d.syncPool(ctx, []string{d.pointer.path})
}

func (d *libvirt) Find(_ context.Context, known []driver.Object) ([]driver.Found, error) {
	found, listErr := d.files.List(known)
	text, err := d.pointer.read()
	owned := slices.Clone(known)
	for i, f := range found {
		found[i].Current = pointsTo(text, f.Object)
		owned = append(owned, f.Object)
	}
	// The header proves nothing here: the agent may have lost the state that it had when it wrote the file.
	if err == nil && exists(d.pointer.path) && !pointsTo(text, owned...) && !dangles(text) {
		err = d.pointer.errForeign()
	}
	return found, errors.Join(listErr, err)
}

// Withdraw leaves the volumes in place. Moving them would keep existing VMs from starting again, and no pointer names them.
func (d *libvirt) Withdraw(context.Context, driver.Object) error { return nil }

func (d *libvirt) Remove(ctx context.Context, o driver.Object) error {
	state, err := d.files.Inspect(ctx, o)
	if err != nil {
		return err
	}
	if state != driver.Absent {
		if err := d.checkUnused(ctx, o.Files); err != nil {
			return err
		}
		if err := d.files.Remove(ctx, o); err != nil {
			return err
		}
	}
	return d.syncPool(ctx, o.Files)
}

// exists reports false only if a file certainly does not exist.
func exists(file string) bool {
	_, err := os.Lstat(file)
	return !errors.Is(err, os.ErrNotExist)
}
