// Package access authenticates callers and checks their permissions. It uses the node's local state, so it needs no
// leader.
package access
