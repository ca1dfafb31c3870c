// Package state keeps the replicated state as immutable rows in tables, with snapshots, watches and a running hash.
//
// Rows are pointers to the types of package gallery. A stored row is never modified: writers put a new one, and readers
// must copy a row before changing it.
package state
