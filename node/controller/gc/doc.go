// Package gc runs garbage collection on the repositories of this node's stores, one at a time.
package gc
