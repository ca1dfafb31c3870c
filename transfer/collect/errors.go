package collect

import (
	"errors"
	"fmt"
)

// Errors that stop a run before it deletes anything. Store errors are returned unchanged.
var (
	// ErrUnreadable means that a complete replica's tree is unreadable, or references a chunk that is in no live segment.
	ErrUnreadable = errors.New("a referenced disk is not fully readable")
	// ErrLost means that a pack with live chunks is missing or has the wrong size.
	ErrLost = errors.New("a referenced pack is missing")
	// ErrListing means that the listing failed or omitted too many live packs.
	ErrListing = errors.New("the store listing is unreliable")
	// ErrForeign means that the store has keys with epochs beyond the Raft log, so the cluster state is older than the
	// store.
	ErrForeign = errors.New("the store is newer than the cluster state")
	// ErrUnaccounted means that too much garbage is not explained by a deletion, an ended lease or compaction.
	ErrUnaccounted = errors.New("too much unexplained garbage")
	// ErrList means that a deletion list does not match the cluster state, or names a live object.
	ErrList = errors.New("the deletion list is unusable")
	// ErrNoList wraps ErrList. The list is missing or does not match its digest. Its keys are in no live segment, so the
	// next run finds them again.
	ErrNoList = fmt.Errorf("%w: it is missing or corrupt", ErrList)
)

func stop(reason error, format string, args ...any) error {
	return fmt.Errorf("%w: %w", reason, fmt.Errorf(format, args...))
}
