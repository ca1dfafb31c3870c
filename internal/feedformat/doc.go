// Package feedformat defines the frozen files and documents that feeds serve, and computes their digests.
//
// Clients pin these digests, so the bytes must never change. The package therefore writes tar, xz, JSON and YAML
// itself instead of using an encoder that a later release could alter. docs/reference/formats/feeds.md is the specification.
package feedformat
