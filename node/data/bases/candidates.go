// Package bases chooses the versions that an upload, a replication or an estimate is compared with.
//
// The version numbers give a short list of candidates, and a sample of the new disk shows what each of them shares.
// Neither step grows with the number of versions. A version that the caller may not use is never read.
package bases

import (
	"math"
	"slices"

	"loggia/fsm/state"
	"loggia/gallery"
)

const (
	// Usual is how many bases an upload gets by their numbers. One is not enough: a rebuild resembles the newest version,
	// but an in-place upgrade resembles the version that it started from.
	Usual = 3

	maxSiblings = 8  // candidates from the target's own definition
	maxOthers   = 12 // candidates from other definitions

	// The limits of the search for usable versions.
	siblingRows    = 1024
	otherRows      = 16
	maxDefinitions = 256
	perDefinition  = 4
)

// Choice describes what needs bases.
type Choice struct {
	State  *state.View
	Target gallery.VersionRef // need not exist
	// Usable reports whether the caller may use a disk of a version, and has it in the right repository.
	Usable func(*gallery.ImageVersion, gallery.VersionDisk) bool
}

// Base is a version with those of its disks that are usable.
type Base struct {
	Version *gallery.ImageVersion
	Disks   []*gallery.Disk
}

// ByNumber returns the usual bases of an upload, the likeliest first.
func (c Choice) ByNumber() []Base { return c.Siblings(Usual) }

// Siblings returns up to n versions of the target's definition. It takes turns among those with the target's minor
// number, those below the target, those with its major number, and all. Each group starts with its highest.
func (c Choice) Siblings(n int) []Base {
	const top = math.MaxUint32
	to := c.Target.Version
	var groups [][]Base
	for _, from := range []gallery.Version{
		{Major: to.Major, Minor: to.Minor, Patch: top}, to, {Major: to.Major, Minor: top, Patch: top}, highest,
	} {
		groups = append(groups, c.downFrom(gallery.VersionRef{ImageRef: c.Target.ImageRef, Version: from}, siblingRows, n))
	}
	return interleave(groups, n)
}

var highest = gallery.Version{Major: math.MaxUint32, Minor: math.MaxUint32, Patch: math.MaxUint32}

// others returns the highest versions of the subscription's other definitions. Those of the target's gallery come first,
// and then those that were published most recently.
func (c Choice) others() []Base {
	own := c.State.Artifacts(c.Target.GalleryRef)
	definitions := own
	for _, g := range c.State.Galleries(c.Target.Subscription) {
		if len(definitions) < maxDefinitions && g != c.State.Gallery(c.Target.GalleryRef) {
			definitions = append(definitions, c.State.Artifacts(g.Ref)...)
		}
	}

	var near, far [][]Base
	target := c.State.Image(c.Target.ImageRef)
	for i, d := range definitions[:min(len(definitions), maxDefinitions)] {
		if d == target || d.Ref.Kind != c.Target.Kind {
			continue
		}
		found := c.downFrom(gallery.VersionRef{ImageRef: d.Ref, Version: highest}, otherRows, perDefinition)
		if len(found) > 0 && i < len(own) {
			near = append(near, found)
		} else if len(found) > 0 {
			far = append(far, found)
		}
	}
	for _, groups := range [][][]Base{near, far} {
		slices.SortStableFunc(groups, func(a, b []Base) int { return b[0].Version.Created.Compare(a[0].Version.Created) })
	}
	return interleave(append(near, far...), maxOthers)
}

// downFrom returns the first n usable versions among some rows.
func (c Choice) downFrom(from gallery.VersionRef, rows, n int) (found []Base) {
	for row := range c.State.VersionsDownFrom(from) {
		if rows == 0 || len(found) == n {
			break
		}
		rows--
		b := Base{Version: row}
		for _, d := range row.Disks {
			if disk := c.State.Disk(d.Disk); disk != nil && c.Usable(row, d) {
				b.Disks = append(b.Disks, disk)
			}
		}
		found = appendNew(found, b)
	}
	return found
}

// interleave returns up to n bases: the first of each group, then the second of each, and so on.
func interleave(groups [][]Base, n int) (out []Base) {
	for i := range n {
		for _, group := range groups {
			if i < len(group) && len(out) < n {
				out = appendNew(out, group[i])
			}
		}
	}
	return out
}

// appendNew appends a base if it has a disk that the list lacks. Versions can share their disks.
func appendNew(list []Base, b Base) []Base {
	for _, disk := range b.Disks {
		if !slices.ContainsFunc(list, func(other Base) bool { return slices.Contains(other.Disks, disk) }) {
			return append(list, b)
		}
	}
	return list
}

// Disks returns the disks of the bases, without repetitions.
func Disks(list []Base) (disks []*gallery.Disk) {
	for _, b := range list {
		for _, disk := range b.Disks {
			if !slices.Contains(disks, disk) {
				disks = append(disks, disk)
			}
		}
	}
	return disks
}
