// Package scrub checks a repository against the cluster state, and reports lost, damaged and orphaned objects.
package scrub
