package replicate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"loggia/transfer/chunk"
)

// Source supplies a disk's chunks: a node in another region, or another repository in this one. It is safe for concurrent
// use. Everything that it sends is verified.
type Source interface {
	// Name names the source in progress reports and errors.
	Name() string
	// Fetch requests chunks and calls fn with batches of frames, in any order. The bytes and refs are valid until fn
	// returns. Calls of fn do not overlap, except for data frames from a Wide source.
	//
	// Each requested chunk arrives in at least one frame or is returned as missing. Fetch stops soon after fn fails or
	// ctx ends; fn may have stored part of the last batch. An overloaded source returns a *Busy.
	Fetch(ctx context.Context, want []chunk.ID, fn func(frames []Arrived) error) (missing []chunk.ID, err error)
}

// Arrived is a received frame.
type Arrived struct {
	Stored []byte
	Refs   []chunk.Ref // its chunks, according to the source

	saved int // bytes saved by sending it as a delta
}

// Single is like Source, but delivers one frame per call.
type Single interface {
	Name() string
	Fetch(ctx context.Context, want []chunk.ID, fn func(stored []byte, refs []chunk.Ref) error) (missing []chunk.ID, err error)
}

// OneByOne adapts a Single to a Source.
func OneByOne(s Single) Source { return oneByOne{s} }

type oneByOne struct{ Single }

func (o oneByOne) Fetch(ctx context.Context, want []chunk.ID, fn func(frames []Arrived) error) ([]chunk.ID, error) {
	return o.Single.Fetch(ctx, want, func(stored []byte, refs []chunk.Ref) error { return fn([]Arrived{{Stored: stored, Refs: refs}}) })
}

// Member is a swarm peer: a Source in another region that is replicating the same disk, and so has only part of it.
type Member interface {
	Source
	// Region returns the peer's name for assigning pieces. All regions must use the same names.
	Region() string
	// Have returns the pieces announced after m. If there are none, it waits a few seconds and may return an empty
	// result.
	Have(ctx context.Context, m Mark) (Have, error)
}

// Keyed is a Source whose name is not unique. Sources are identified by Key if they have one, and otherwise by Name.
type Keyed interface{ Key() string }

// Wide is a Source that can read one request over several connections, and so works best with large requests.
type Wide interface {
	// Connections returns the expected number of connections for the next request, or 0 until a request has shown it.
	Connections() int
}

// Distant is a Source with a configured link cost. Distance returns at least 1, or 0 if none is configured. Only the
// order of the costs matters, and a source that proves much faster is preferred regardless.
type Distant interface{ Distance() uint32 }

// CompareDistance orders link costs from lowest to highest, with 0 (not configured) last.
func CompareDistance(a, b uint32) int { return cmp.Compare(a-1, b-1) } // 0 wraps to the maximum

// Busy is the error of an overloaded source. It does not count as a failure.
type Busy struct {
	After time.Duration // when to retry
}

func (b *Busy) Error() string { return fmt.Sprintf("busy for %s", b.After) }

// Errors that end a run. A later run resumes from the data that was stored.
var (
	// ErrNoSource means that no source has a required chunk.
	ErrNoSource = errors.New("no source has the required data")
	// ErrCorrupt means that a source sent data that failed verification.
	ErrCorrupt = errors.New("source sent corrupt data")
)
