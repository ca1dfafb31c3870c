package collect

import (
	"errors"
	"fmt"
)

// The reasons for ending a run without a delete. Errors of the store are returned as they are.
var (
	// ErrUnreadable: the tree of a whole copy cannot be read, or names a chunk that no live segment knows.
	ErrUnreadable = errors.New("a referenced disk is not fully readable")
	// ErrLost: a pack that live chunks lie in is not in the store, or has another length.
	ErrLost = errors.New("a referenced pack is missing")
	// ErrListing: the listing failed, or is far shorter than what is known to be there.
	ErrListing = errors.New("the store listing is unreliable")
	// ErrForeign: the store holds keys of a future that the log has not reached: the state is older than the store.
	ErrForeign = errors.New("the store is newer than the cluster state")
	// ErrUnaccounted: too much garbage that no delete, ended claim or compaction explains.
	ErrUnaccounted = errors.New("too much unexplained garbage")
	// ErrList: a stored list is not what the log says, or names what is live.
	ErrList = errors.New("the deletion list is unusable")
	// ErrNoList is an ErrList: the list is gone, or has other bytes than the log's digest says. What it named is in no live segment, so that the
	// next run finds it.
	ErrNoList = fmt.Errorf("%w: it is missing or corrupt", ErrList)
)

func stop(reason error, format string, args ...any) error {
	return fmt.Errorf("%w: %w", reason, fmt.Errorf(format, args...))
}
