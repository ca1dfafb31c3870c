package proxmox

import (
	"cmp"
	"context"
	"encoding/base32"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"loggia/agent/driver"
)

// recordPattern finds a record in a description. Proxmox renders that as Markdown, which hides the comment.
var recordPattern = regexp.MustCompile(`<!-- loggia ([A-Z2-7=]+) -->`)

var errNameTaken = errors.New("has the name")

// record is what a complete template's description says about it. A clone inherits it, but not the VMID and UUID in it.
type record struct {
	driver.Object
	Home string `json:"home,omitempty"` // the node of the agent that installed it, unless the storage is shared
}

// record returns a VM's own record. It ignores inherited ones.
func (v *vm) record() (record, bool) {
	for _, match := range recordPattern.FindAllStringSubmatch(v.value("description"), -1) {
		var r record
		if text, err := base32.StdEncoding.DecodeString(match[1]); err == nil && json.Unmarshal(text, &r) == nil {
			if vmid, uuid, err := splitID(r.Object); err == nil && vmid == v.id && v.hasUUID(uuid) {
				return r, true
			}
		}
	}
	return record{}, false
}

// writeRecord adds a record to a template's description.
func (t *templates) writeRecord(ctx context.Context, o driver.Object, v *vm) (*vm, error) {
	home, err := t.home(ctx, storageOf(o), "")
	if err != nil {
		return nil, err
	}
	text, _ := json.Marshal(record{o, home}) // it has only strings
	v, err = t.set(ctx, o, v, fmt.Sprintf("--description=%s\n\n<!-- loggia %s -->", strings.TrimSpace(v.value("description")),
		base32.StdEncoding.EncodeToString(text)))
	if err != nil {
		return nil, err
	}
	if _, ok := v.record(); !ok {
		return nil, fmt.Errorf("qm set %s did not change the description", v.id)
	}
	return v, nil
}

// home returns "" for a shared storage. Otherwise it returns node, by default the local one: with local storage each
// node has an agent of its own, and their templates have the same names.
func (t *templates) home(ctx context.Context, storage, node string) (string, error) {
	var config struct{ Shared scalar }
	if err := t.get(ctx, &config, "/storage/"+storage); err != nil || config.Shared == "1" {
		return "", err
	}
	if node != "" {
		return node, nil
	}
	var members []struct{ Name, Local scalar }
	if err := t.get(ctx, &members, "/cluster/status"); err != nil {
		return "", err
	}
	for _, m := range members {
		if m.Local == "1" {
			return string(m.Name), nil
		}
	}
	return "", errors.New("pvesh get /cluster/status does not list the local node")
}

// unknown reads the templates that are not known and may have a current name, and with kept also those that may be
// kept versions of it. self is the agent's home. The listing only selects them, since its names lag behind.
func (t *templates) unknown(ctx context.Context, name, self string, known []driver.Object, kept bool) (list []*vm, err error) {
	guests, err := t.guests(ctx)
	if err != nil {
		return nil, err
	}
	for _, g := range guests {
		number, _ := strconv.Atoi(string(g.VMID))
		inRange := t.MinVMID <= number && number <= t.MaxVMID
		template := g.Template == "1"
		holder := template && string(g.Name) == name || inRange && slices.Contains(splitTags(string(g.Tags)), name)
		version := template && strings.HasPrefix(string(g.Name), name+"-") || inRange && (g.Name == "" || g.Name == partialName)
		remote := self != "" && g.Node != self
		if g.Type != "qemu" || !(holder && !remote || kept && (holder || version)) {
			continue
		}
		v, err := t.read(ctx, g)
		switch {
		case err != nil && (remote || !holder && g.Name == ""): // a node that is down must not stop the others
		case err != nil:
			return nil, err
		case v.value("template") == "1" && !slices.ContainsFunc(known, v.is):
			list = append(list, v)
		}
	}
	return list, nil
}

// checkRival fails if a template has a current name, unless it belongs to another node.
func (t *templates) checkRival(ctx context.Context, v *vm, name, self string) (err error) {
	if v.value("name") != name {
		return nil
	}
	r, verified := v.record()
	home := r.Home
	if drives := v.drives(false); !verified && len(drives) == 0 {
		home = v.node
	} else if !verified {
		home, err = t.home(ctx, storageIn(drives[0]), v.node)
	}
	switch {
	case err != nil || self != "" && home != "" && home != self:
		return err
	case verified:
		return fmt.Errorf("template %s of %s on the node %s %w %s, and belongs to another entry or agent; "+
			"set another name, or run only one agent for a shared storage", v.id, r.Image, v.node, errNameTaken, name)
	}
	return fmt.Errorf("template %s on the node %s %w %s, and the agent cannot verify that it installed it; "+
		"rename or delete it, or set another name", v.id, v.node, errNameTaken, name)
}

// checkNameFree fails if a template that is not owned has an object's current name.
func (t *templates) checkNameFree(ctx context.Context, o driver.Object, owned []driver.Object) error {
	self, err := t.home(ctx, storageOf(o), "")
	if err != nil {
		return err
	}
	others, err := t.unknown(ctx, currentName(o), self, owned, false)
	for _, v := range others {
		err = cmp.Or(err, t.checkRival(ctx, v, currentName(o), self))
	}
	return err
}

// Find adopts only templates that have their own record, since nothing else tells them from a full clone. It adds the
// record to known templates that lack it.
func (t *templates) Find(ctx context.Context, known []driver.Object) (found []driver.Found, errs error) {
	self, err := t.home(ctx, t.Storage, "")
	if err != nil {
		return nil, err
	}
	others, errs := t.unknown(ctx, t.name, self, known, true)
	for _, v := range others {
		if r, ok := v.record(); ok && currentName(r.Object) == t.name && (r.Home == "" || r.Home == self) {
			found = append(found, driver.Found{Object: r.Object, Current: v.value("name") == t.name})
		} else {
			errs = errors.Join(errs, t.checkRival(ctx, v, t.name, self))
		}
	}
	for _, o := range known {
		errs = errors.Join(errs, t.addMissingRecord(ctx, o))
	}
	return found, errs
}

// addMissingRecord leaves a template with somebody else's lock, such as that of a backup, to the next start.
func (t *templates) addMissingRecord(ctx context.Context, o driver.Object) error {
	v, err := t.find(ctx, o)
	if err != nil || v == nil || v.value("name") == partialName || cmp.Or(v.value("lock"), withdrawnLock) != withdrawnLock {
		return err
	}
	if _, ok := v.record(); !ok {
		_, err = t.writeRecord(ctx, o, v)
	}
	return err
}
