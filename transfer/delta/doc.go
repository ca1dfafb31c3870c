// Package delta compresses the new chunks of a disk against similar chunks of a base disk that the receiver has.
//
// A delta takes the place of a frame in a stream, and is never stored in a repository. The sender divides the two disks
// into Windows, builds an Index for each, and passes groups of chunks to an Encoder. The receiver needs only a Decoder
// and the chunks of the base. The bytes are described in docs/reference/formats/wire.md.
package delta
