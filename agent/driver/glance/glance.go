// Package glance installs versions as images of OpenStack Glance, with the openstack client.
//
// All versions have the name NAME-CHANNEL, and all but the current one are hidden. Renaming an image would make
// Terraform replace its servers. Each data disk is an image of its own, named NAME-CHANNEL-lunN.
package glance

import (
	"context"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/hex"
	"fmt"
	"hash"
	"io"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"loggia/agent/driver"
	"loggia/diskformat"
	"loggia/internal/backoff"
)

// maxPolls limits the wait for an uploaded image to become active.
const maxPolls = 60

type images struct {
	Config
	runner driver.Runner
	name   string // of the OS disk's images
	poll   time.Duration
}

// part is the image of one disk. Its random ID proves ownership; snapshots inherit properties, and names are not unique.
type part struct{ id, name string }

// partsOf returns an object's images, with the OS disk last. Object.Data has the name that the object was planned
// with, and maps lunN to the ID of a data disk.
func partsOf(o driver.Object) ([]part, error) {
	var parts []part
	name := o.Data["name"]
	for _, key := range slices.Sorted(maps.Keys(o.Data)) {
		if strings.HasPrefix(key, "lun") {
			parts = append(parts, part{o.Data[key], name + "-" + key})
		}
	}
	parts = append(parts, part{o.ID, name})
	for _, p := range parts {
		if id, err := uuid.Parse(p.id); err != nil || id.String() != p.id {
			return nil, fmt.Errorf("%q in the journal is not the ID of a Glance image", p.id)
		}
	}
	return parts, nil
}

func lunKey(lun int) string { return "lun" + strconv.Itoa(lun) }

// partialName is the name of an image until its upload is verified.
func partialName(id string) string { return "loggia-partial-" + id }

func (g *images) Staging() driver.Staging {
	if g.Format == "raw" {
		return driver.Staging{Format: diskformat.Raw}
	}
	return driver.Staging{Format: diskformat.QCOW2}
}

// Plan chooses new IDs each time, because Glance refuses the ID of a deleted image.
func (g *images) Plan(_ context.Context, r driver.Release) (driver.Object, error) {
	o := driver.Object{Version: r.Version, ID: uuid.NewString(), Data: map[string]string{"name": g.name}}
	for _, disk := range r.Disks[1:] {
		o.Data[lunKey(disk.LUN)] = uuid.NewString()
	}
	return o, nil
}

func (g *images) Install(ctx context.Context, o driver.Object, r driver.Release) error {
	for _, disk := range slices.Backward(r.Disks) {
		p := part{o.ID, g.name}
		options := []string{"--hidden", "--" + g.Visibility}
		if disk.LUN >= 0 {
			p = part{o.Data[lunKey(disk.LUN)], g.name + "-" + lunKey(disk.LUN)}
		}
		i, err := g.upload(ctx, p.id, disk.Path, g.createArgs(o, r, disk))
		if err != nil {
			return err
		}
		if disk.LUN < 0 {
			for key := range g.Properties {
				if _, stored := i.Properties[key]; !stored {
					return fmt.Errorf("image %s lacks the property %s, which the openstack client may reserve; choose another key",
						i.ID, key)
				}
			}
			for _, tag := range g.Tags { // not before it is hidden: Octavia uses the newest visible image that has its tag
				options = append(options, "--tag="+tag)
			}
		}
		hidden := func(i *image) bool { return i.complete() && i.hidden() }
		if err := g.set(ctx, p.id, hidden, append(options, "--name="+p.name)...); err != nil {
			return err
		}
	}
	return nil
}

// upload creates a private image under its partial name, and verifies what Glance has stored.
func (g *images) upload(ctx context.Context, id, path string, options []string) (*image, error) {
	i := new(image)
	err := g.openstack(ctx, i, append([]string{"image", "create", partialName(id), "--id=" + id, "--private",
		"--file=" + path, "--disk-format=" + g.Format, "--container-format=bare"}, options...)...)
	// Older clients print the image as it was before the upload.
	for polls := range maxPolls {
		if err != nil || i == nil || i.Status != "queued" && i.Status != "saving" {
			break
		}
		if err := backoff.Sleep(ctx, time.Duration(min(polls, 1))*g.poll); err != nil {
			return nil, err
		}
		i, err = g.show(ctx, id)
	}
	switch {
	case err != nil:
		return nil, err
	case i == nil:
		return nil, fmt.Errorf("image %s is missing after its upload; see Glance's log", id)
	case i.Status == "":
		return nil, errNoStatus
	case i.Status != statusActive:
		return nil, fmt.Errorf("image %s is %s after its upload; see Glance's log", id, i.Status)
	}
	return i, verify(i, path)
}

// verify compares Glance's digest with that of the file. The client does not.
func verify(i *image, path string) error {
	algorithm := i.text("os_hash_algo")
	stored := i.text("os_hash_value")
	newHash := map[string]func() hash.Hash{"sha256": sha256.New, "sha384": sha512.New384, "sha512": sha512.New}[algorithm]
	if newHash == nil {
		return fmt.Errorf("cannot verify image %s: its hash algorithm %q is not sha256, sha384 or sha512", i.ID, algorithm)
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	h := newHash()
	if _, err := io.Copy(h, f); err != nil {
		return err
	}
	if sum := hex.EncodeToString(h.Sum(nil)); sum != stored {
		return fmt.Errorf("image %s has the %s digest %.16s, but the uploaded file has %.16s", i.ID, algorithm, stored, sum)
	}
	return nil
}

// existing returns those of an object's images that Glance has, with the OS disk last.
func (g *images) existing(ctx context.Context, o driver.Object) ([]*image, error) {
	parts, err := partsOf(o)
	if err != nil {
		return nil, err
	}
	var found []*image
	for _, p := range parts {
		i, err := g.show(ctx, p.id)
		if err != nil {
			return nil, err
		}
		if i != nil && i.Status != "deleted" && i.Status != "pending_delete" { // an admin may see these
			found = append(found, i)
		}
	}
	return found, nil
}

func (g *images) Inspect(ctx context.Context, o driver.Object) (driver.State, error) {
	parts, err := partsOf(o)
	if err != nil {
		return driver.Absent, err
	}
	for confirming := false; ; confirming = true {
		found, err := g.existing(ctx, o)
		switch {
		case len(found) == 0:
			return driver.Absent, err
		case len(found) == len(parts) && !slices.ContainsFunc(found, func(i *image) bool { return !i.complete() }):
			return driver.Installed, nil
		case confirming || slices.ContainsFunc(found, func(i *image) bool { return i.Name == partialName(i.ID) }):
			return driver.Partial, nil
		}
		// The agent deletes what is Partial, so one response is not enough to show that a verified image is gone.
		if err := backoff.Sleep(ctx, g.poll); err != nil {
			return driver.Absent, err
		}
	}
}

// Switch hides the old images before it shows the new ones, so that a name never finds disks of two versions.
func (g *images) Switch(ctx context.Context, to *driver.Object, owned []driver.Object) error {
	visible, ours := map[string][]image{}, map[string]bool{} // by name; by ID
	status := map[string]string{}                            // of the visible images, by ID
	var next, hide, reveal []part
	for _, o := range owned {
		parts, err := partsOf(o)
		if err != nil {
			return err
		}
		for _, p := range parts {
			if _, listed := visible[p.name]; !listed {
				if visible[p.name], err = g.list(ctx, "--name="+p.name); err != nil {
					return err
				}
				for _, i := range visible[p.name] {
					status[i.ID] = i.Status
				}
			}

			ours[p.id] = true
			if to != nil && o.ID == to.ID {
				next = parts
				if status[p.id] != statusActive {
					reveal = append(reveal, p)
				}
			} else if status[p.id] != "" {
				hide = append(hide, p)
			}
		}
	}

	if err := g.checkNamesFree(ctx, next, ours, visible); err != nil {
		return err
	}

	// The old version stays current if the new one is unusable.
	for _, p := range reveal {
		i, err := g.show(ctx, p.id)
		switch {
		case err != nil:
		case i == nil || !i.complete():
			err = fmt.Errorf("image %s of version %s is missing or incomplete", p.id, to.Version)
		case i.Status == statusDeactivated:
			err = g.set(ctx, p.id, func(i *image) bool { return i.Status == statusActive }, "--activate")
		}
		if err != nil {
			return err
		}
	}

	for _, p := range slices.Backward(hide) {
		if err := g.set(ctx, p.id, (*image).hidden, "--hidden"); err != nil {
			return err
		}
	}
	for _, p := range reveal {
		if err := g.set(ctx, p.id, func(i *image) bool { return !i.hidden() }, "--unhidden", "--name="+p.name); err != nil {
			return err
		}
	}
	return nil
}

// Withdraw deactivates the images. Hiding is not enough: an ID, and even a name, still finds a hidden image.
func (g *images) Withdraw(ctx context.Context, o driver.Object) error {
	found, err := g.existing(ctx, o)
	for _, i := range slices.Backward(found) {
		if err == nil && i.Status == statusActive {
			err = g.set(ctx, i.ID, func(i *image) bool { return i.Status == statusDeactivated }, "--deactivate")
		}
	}
	return err
}

func (g *images) Remove(ctx context.Context, o driver.Object) error {
	found, err := g.existing(ctx, o)
	if err != nil {
		return err
	}

	for _, i := range found {
		if i.Protected {
			return fmt.Errorf("%w: image %s is protected", driver.ErrInUse, i.ID)
		}
		// Install completes the OS disk last, and no server can use a data disk's image.
		if i.ID == o.ID && i.complete() {
			if err := g.checkUnused(ctx, i.ID); err != nil {
				return err
			}
		}
	}

	for _, i := range slices.Backward(found) { // the OS disk first, so that its clones in Ceph keep the whole version
		if err := g.openstack(ctx, nil, "image", "delete", i.ID); err != nil {
			if strings.Contains(err.Error(), "ConflictException: 409") {
				return fmt.Errorf("%w: %w", driver.ErrInUse, err)
			}
			return err
		}
	}

	if len(found) > 0 {
		if found, err = g.existing(ctx, o); len(found) > 0 {
			return fmt.Errorf("image %s still exists after openstack image delete", found[0].ID)
		}
	}
	return err
}

// checkUnused fails with ErrInUse unless Nova confirms that no server was created from an image.
func (g *images) checkUnused(ctx context.Context, id string) error {
	if g.Servers == "none" {
		return nil
	}
	args := []string{"server", "list", "--image=" + id, "--no-name-lookup", "--limit=1"}
	if g.Servers == "all" {
		args = append(args, "--all-projects")
	}
	var servers []struct{ ID string }
	if err := g.openstack(ctx, &servers, args...); err != nil {
		return fmt.Errorf("image %s may be %w (servers: %s): %w", id, driver.ErrInUse, g.Servers, err)
	}
	if len(servers) > 0 {
		return fmt.Errorf("%w: server %s was created from image %s", driver.ErrInUse, servers[0].ID, id)
	}
	return nil
}
