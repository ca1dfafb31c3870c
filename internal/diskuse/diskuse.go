// Package diskuse finds out what else on this machine uses a disk image or a block device.
//
// It works on Linux and finds nothing elsewhere. It cannot see the files that processes in another container have open,
// nor those of another user's processes unless it runs as root. Even then, it does see QEMU's locks and whether a
// device is held exclusively.
package diskuse

import "strings"

// Use is one user of a disk.
type Use struct {
	By     string // completes "it is ...", such as "mounted at /mnt"
	Writes bool   // it may change the disk
	// Exclusive means that the kernel refuses to open the device exclusively, as it does for a mounted one.
	Exclusive bool
}

// Uses is the result of Probe.
type Uses []Use

// Writers returns the uses that may change the disk.
func (all Uses) Writers() (writers Uses) {
	for _, use := range all {
		if use.Writes {
			writers = append(writers, use)
		}
	}
	return writers
}

// maxNamed limits the uses in a message.
const maxNamed = 3

// String joins the descriptions of the first uses.
func (all Uses) String() string {
	var parts []string
	for _, use := range all[:min(len(all), maxNamed)] {
		parts = append(parts, use.By)
	}
	return strings.Join(parts, " and ")
}
