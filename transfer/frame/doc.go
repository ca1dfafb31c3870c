// Package frame encodes and decodes frames, the unit of compression. A frame holds consecutive chunks, and a header
// that lists the transforms applied to them.
//
// docs/reference/formats/frame.md specifies the format.
package frame
