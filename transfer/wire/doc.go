// Package wire implements the record stream that carries frames, manifest nodes and chunk lists between clients and
// nodes.
//
// docs/reference/formats/wire.md specifies the format. A stream has no integrity protection of its own, so the receiver must hash
// what it gets.
package wire
