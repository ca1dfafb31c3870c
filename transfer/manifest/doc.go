// Package manifest describes a disk as a Merkle tree of its chunks. A second tree of the same shape, the frame table,
// lists the frames that hold them.
//
// Trees are read through a Getter, in memory that does not grow with the disk. Every node is verified against its
// digest and its position in the tree. docs/reference/formats/repository.md specifies the format.
package manifest
