// Package machine applies Raft entries to the state. The same entries produce the same state on every node.
//
// Apply depends only on the entry, its index and term, and the state. It uses no clock, random source, file, network or
// goroutine (M5). See ../DESIGN.md.
package machine
