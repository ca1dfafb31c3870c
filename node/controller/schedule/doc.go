// Package schedule holds what controllers share. Reconciler is their loop. Loop builds on it to run a periodic job on each
// repository of a region, with backoff, and Claims keeps a repository to one job at a time.
package schedule
