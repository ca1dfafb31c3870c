// Package diff compares the settings, disks and bytes of two versions.
package diff

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"loggia/api/v1"
	"loggia/gallery"
	"loggia/transfer/pull"
)

// Report lists what differs between two versions.
type Report struct {
	From     string    `json:"from"`
	To       string    `json:"to"`
	Settings []Setting `json:"settings"` // only those that differ
	Disks    []Disk    `json:"disks"`
}

// Setting is a changed setting. An empty value means that it is not set.
type Setting struct {
	Name string `json:"name"`
	From string `json:"from"`
	To   string `json:"to"`
}

// Disk compares the disks at one LUN.
type Disk struct {
	LUN      int    `json:"lun"`
	Change   string `json:"change"` // added, removed, changed, unchanged or importing
	FromSize int64  `json:"fromSize"`
	ToSize   int64  `json:"toSize"`
	Bytes    *Bytes `json:"bytes,omitempty"`
	Note     string `json:"note,omitempty"` // why Bytes is missing
}

// Bytes counts uncompressed data in whole chunks, without holes. Data that only moved is shared.
type Bytes struct {
	Added   int64 `json:"added"`   // in the second disk only
	Removed int64 `json:"removed"` // in the first disk only
	Shared  int64 `json:"shared"`  // the rest of the second disk
}

// Manifests opens the manifest of a version's disk. *client.Client implements it.
type Manifests interface {
	Manifest(ctx context.Context, v v1.Version, d v1.Disk) (*pull.RemoteTree, error)
}

// Compare compares two versions. It reads the manifests of changed disks, and no data.
func Compare(ctx context.Context, m Manifests, from, to v1.Version) (Report, error) {
	name := func(v v1.Version) string { return v.Gallery + "/" + v.Image + "/" + v.Name }
	r := Report{From: name(from), To: name(to), Settings: changedSettings(from, to), Disks: []Disk{}}

	for lun := gallery.LUNOS; lun <= gallery.MaxLUN; lun++ {
		a, inFrom := diskAt(from, lun)
		b, inTo := diskAt(to, lun)
		d := Disk{LUN: lun, FromSize: a.Size, ToSize: b.Size}
		switch {
		case slices.ContainsFunc(slices.Concat(from.Imports, to.Imports), func(i v1.Import) bool { return i.LUN == lun }):
			d.Change = "importing"
			d.Note = "its import is running or has failed"
		case !inFrom && !inTo:
			continue
		case !inFrom:
			d.Change = "added"
			d.Bytes = &Bytes{Added: b.Data}
		case !inTo:
			d.Change = "removed"
			d.Bytes = &Bytes{Removed: a.Data}
		case a.Root == b.Root:
			d.Change = "unchanged"
			d.Bytes = &Bytes{Shared: b.Data}
		default:
			d.Change = "changed"
			bytes, err := compareBytes(ctx, m, from, to, a, b)
			switch {
			case err == nil:
				d.Bytes = &bytes
			case errors.Is(err, gallery.ErrNotFound), errors.Is(err, gallery.ErrRevoked), errors.Is(err, gallery.ErrKeyUnavailable):
				d.Note = err.Error()
			default:
				return r, err
			}
		}

		r.Disks = append(r.Disks, d)
	}
	return r, nil
}

func diskAt(v v1.Version, lun int) (v1.Disk, bool) {
	if i := slices.IndexFunc(v.Disks, func(d v1.Disk) bool { return d.LUN == lun }); i >= 0 {
		return v.Disks[i], true
	}
	return v1.Disk{}, false
}

func changedSettings(from, to v1.Version) []Setting {
	a, b := settings(from), settings(to)
	names := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(names)
	changed := []Setting{}
	for _, name := range slices.Compact(names) {
		if a[name] != b[name] {
			changed = append(changed, Setting{name, a[name], b[name]})
		}
	}
	return changed
}

// settings returns a version's effective settings, so that an omitted one equals its default.
func settings(v v1.Version) map[string]string {
	s := map[string]string{
		"location":                           v.Location,
		"encryptionSet":                      v.EncryptionSet,
		"priority":                           cmp.Or(v.Priority, string(gallery.PriorityNormal)),
		"excludeFromLatest":                  strconv.FormatBool(v.ExcludeFromLatest),
		"blockDeletionBeforeEndOfLife":       strconv.FormatBool(v.BlockDeletionBeforeEOL),
		"allowDeletionOfReplicatedLocations": strconv.FormatBool(v.AllowDeletionOfReplicas),
		"revoked":                            strconv.FormatBool(v.Revocation != nil),
		"quarantined":                        strconv.FormatBool(v.Quarantine != nil),
	}
	if v.EndOfLife != nil {
		s["endOfLifeDate"] = v.EndOfLife.UTC().Format(time.RFC3339)
	}

	for _, t := range v.TargetRegions {
		text := fmt.Sprintf("%d x %s", cmp.Or(t.ReplicaCount, v.ReplicaCount, 1),
			cmp.Or(t.StorageClass, v.StorageClass, string(gallery.StandardLRS)))
		if t.Priority != "" && t.Priority != s["priority"] {
			text += ", priority " + t.Priority
		}
		if t.ExcludeFromLatest != nil && *t.ExcludeFromLatest != v.ExcludeFromLatest {
			text += fmt.Sprintf(", excludeFromLatest %t", *t.ExcludeFromLatest)
		}
		s["regions."+t.Name] = text
	}

	for key, value := range v.Tags {
		s["tags."+key] = cmp.Or(value, `""`)
	}
	if a := v.App; a != nil {
		s["application.install"] = a.Install
		s["application.remove"] = a.Remove
		s["application.update"] = a.Update
		s["application.packageFileName"], s["application.configFileName"] = a.PackageFile, a.ConfigFile
		s["application.rerunAfterReboot"] = strconv.FormatBool(a.RerunAfterReboot)
	}
	return s
}
