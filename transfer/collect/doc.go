// Package collect deletes the data that no disk in a repository references, and compacts mostly dead packs.
//
// A Run produces a deletion list, and new segments without the listed keys. The caller commits both to the Raft log, and
// calls Sweep once the cluster state permits the deletion. DESIGN.md describes the protocol.
package collect
