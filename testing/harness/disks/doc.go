// Package disks generates test disk images. The same seed gives the same bytes.
package disks
