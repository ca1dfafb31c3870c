package glance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"loggia/agent/driver"
)

// diskProperty is a key of the OS disk's image. Its value describes the n-th disk: os or lunN, its image's ID and its root.
func diskProperty(n int) string { return "loggia_disk" + strconv.Itoa(n) }

// diskProperties returns what Find needs to rebuild an object.
func diskProperties(o driver.Object, r driver.Release) map[string]string {
	properties := map[string]string{}
	for n, disk := range r.Disks {
		fields := []string{"os", o.ID}
		if disk.LUN >= 0 {
			fields = []string{lunKey(disk.LUN), o.Data[lunKey(disk.LUN)]}
		}
		if n < len(o.Roots) {
			fields = append(fields, o.Roots[n])
		}
		properties[diskProperty(n)] = strings.Join(fields, " ")
	}
	return properties
}

// uploadedByAgent recognizes the images of release 0.4.0 too. The client records the name under which an image was
// created, and that has the image's own ID.
func (i *image) uploadedByAgent() bool {
	return strings.HasSuffix(i.text("owner_specified.openstack.object"), "/"+partialName(i.ID))
}

// object rebuilds the object of an OS disk's image. It fails for a snapshot, whose inherited markers name another ID.
func (i *image) object() (o driver.Object, ok bool) {
	o = driver.Object{ID: i.ID, Version: i.text("loggia_version"), Image: i.text("loggia_image"), Data: map[string]string{"name": i.Name}}
	for n := 0; ; n++ {
		fields := strings.Fields(i.text(diskProperty(n)))
		switch {
		case len(fields) < 2:
			_, err := partsOf(o)
			return o, err == nil && o.Version != "" && (n > 0 || i.uploadedByAgent())
		case n == 0 && fields[1] != i.ID, n > 0 && !strings.HasPrefix(fields[0], "lun"):
			return o, false
		case n > 0:
			o.Data[fields[0]] = fields[1]
		}
		o.Roots = append(o.Roots, fields[2:]...)
	}
}

// checkRival fails if a visible image makes its name ambiguous for a project.
func checkRival(i image, project string) error {
	if i.Project != project && i.Visibility != "public" { // an admin sees the private images of all projects
		return nil
	}
	return fmt.Errorf("image %s has the name %s, and is not one of this entry's versions; rename, hide or delete it, or set another name",
		i.ID, i.Name)
}

// checkNamesFree fails if an image that is not owned has the name of one of the parts.
func (g *images) checkNamesFree(ctx context.Context, parts []part, owned map[string]bool, visible map[string][]image) error {
	for _, p := range parts {
		for _, other := range visible[p.name] {
			if owned[other.ID] {
				continue
			}
			own, err := g.show(ctx, p.id)
			if err == nil && own != nil {
				err = checkRival(other, own.Owner)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// Find adopts only images of the client's own project, since an agent in another project may use the same name.
func (g *images) Find(ctx context.Context, known []driver.Object) (found []driver.Found, errs error) {
	listed, err := g.listAll(ctx, "--name="+g.name)
	if err != nil {
		return nil, err
	}

	project := ""
	listed = slices.DeleteFunc(listed, func(i image) bool {
		isKnown := slices.ContainsFunc(known, func(o driver.Object) bool { return o.ID == i.ID })
		if isKnown {
			project = i.Project
		}
		return isKnown
	})

	if project == "" && slices.ContainsFunc(listed, func(i image) bool { return i.Project != "" }) {
		var token struct {
			Project string `json:"project_id"`
		}
		if err := g.openstack(ctx, &token, "token", "issue", "--column=project_id"); err != nil {
			return nil, fmt.Errorf("cannot tell whether image %s, named %s, belongs to this project: %w", listed[0].ID, g.name, err)
		}
		project = token.Project
	}

	for _, entry := range listed {
		i, err := g.show(ctx, entry.ID)
		if err != nil || i == nil {
			errs = errors.Join(errs, err)
		} else if o, ok := i.object(); ok && i.Owner == project {
			found = append(found, driver.Found{Object: o, Current: !i.hidden()})
		} else if !i.hidden() {
			errs = errors.Join(errs, checkRival(entry, project))
		}
	}

	if err := g.findOldDataDisks(ctx, found, known, project); err != nil {
		return nil, errors.Join(errs, err)
	}
	return found, errs
}

// findOldDataDisks completes the objects of release 0.4.0, whose OS disks do not name the other disks.
func (g *images) findOldDataDisks(ctx context.Context, found []driver.Found, known []driver.Object, project string) error {
	if !slices.ContainsFunc(found, func(f driver.Found) bool { return f.Roots == nil }) {
		return nil
	}
	listed, err := g.listAll(ctx)
	for _, entry := range listed {
		key := strings.TrimPrefix(entry.Name, g.name+"-")
		if !strings.HasPrefix(entry.Name, g.name+"-lun") || entry.Project != project ||
			slices.ContainsFunc(known, func(o driver.Object) bool { return o.Data[key] == entry.ID }) ||
			slices.ContainsFunc(found, func(f driver.Found) bool { return f.Data[key] == entry.ID }) {
			continue
		}
		i, failed := g.show(ctx, entry.ID)
		if err = cmp.Or(err, failed); i == nil || !i.uploadedByAgent() {
			continue
		}
		if n := slices.IndexFunc(found, func(f driver.Found) bool {
			return f.Roots == nil && f.Data[key] == "" && f.Image == i.text("loggia_image") && f.Version == i.text("loggia_version")
		}); n >= 0 {
			found[n].Data[key] = i.ID
		}
	}
	return err
}
