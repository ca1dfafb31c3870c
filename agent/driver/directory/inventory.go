package directory

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"loggia/agent/driver"
	"loggia/internal/atomicfile"
)

// record adds objects to the inventory, drops those that have no files left, and returns the result. planned ones have
// no files yet. A corrupt inventory counts as empty.
func (d *directory) record(objects []driver.Object, planned ...driver.Object) (all []driver.Object, err error) {
	old, err := os.ReadFile(d.inventory)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	byID := map[string]driver.Object{}
	for _, o := range slices.Concat(parseInventory(old), objects) {
		if paths, err := ownFiles(o); len(paths) > 0 || err != nil {
			byID[o.ID] = o
		}
	}
	for _, o := range planned {
		byID[o.ID] = o
	}

	for _, id := range slices.Sorted(maps.Keys(byID)) {
		if d.couldHavePlanned(byID[id]) {
			all = append(all, byID[id])
		}
	}

	text, err := json.Marshal(all)
	switch {
	case err != nil || bytes.Equal(text, old) || len(all) == 0 && old == nil:
		return all, err
	case len(all) == 0:
		return nil, os.Remove(d.inventory)
	}

	if err := os.MkdirAll(filepath.Dir(d.inventory), 0o755); err != nil {
		return all, err
	}
	return all, atomicfile.Write(d.inventory, text, 0o644)
}

func parseInventory(text []byte) (objects []driver.Object) {
	if json.Unmarshal(text, &objects) != nil {
		return nil
	}
	return objects
}

// couldHavePlanned keeps an inventory from naming any files but this name's versions.
func (d *directory) couldHavePlanned(o driver.Object) bool {
	for i, path := range o.Files {
		if filepath.Dir(path) != d.staging.Dir || filepath.Base(path) != d.env.Name+"-"+o.Version+o.Data[fmt.Sprint(suffixKey, i)] {
			return false
		}
	}
	return len(o.Files) > 0 && o.ID == o.Files[0] && len(o.Roots) == len(o.Files)
}

func (d *directory) List(known []driver.Object) (found []driver.Found, err error) {
	all, err := d.record(known)
	for _, o := range all {
		if !slices.ContainsFunc(known, func(k driver.Object) bool { return k.ID == o.ID }) {
			found = append(found, driver.Found{Object: o})
		}
	}
	return found, err
}

func (d *directory) Find(_ context.Context, known []driver.Object) ([]driver.Found, error) {
	found, err := d.List(known)
	owned := slices.Clone(known)
	for i, f := range found {
		found[i].Current = d.ownsLink(d.linkOf(f.Object, 0), []driver.Object{f.Object})
		owned = append(owned, f.Object)
	}
	link := filepath.Join(d.staging.Dir, d.env.Name+"-"+d.env.Channel+"."+string(d.staging.Format))
	if _, missing := os.Stat(link); missing == nil && !d.ownsLink(link, owned) {
		err = errors.Join(err, errForeign(link))
	}
	return found, err
}
