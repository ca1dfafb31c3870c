// Package compat opens data directories, stores, Raft snapshots and backups written by released binaries.
// testdata/generate.sh writes the fixture of a release.
package compat
