// Package index maps chunks to the frames that hold them. It uses immutable sorted segment files, read with pread.
//
// docs/reference/formats/index.md specifies the format.
package index
