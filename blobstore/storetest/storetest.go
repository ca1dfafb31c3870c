// Package storetest is the conformance suite of blobstore.Store, for every store and decorator.
package storetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"
	"time"

	"loggia/blobstore"
)

// Run tests a store against the blobstore.Store contract. It calls open once per subtest. open must return an empty
// store and register its own cleanup.
func Run(t *testing.T, open func(t *testing.T) blobstore.Store) { Deviations{}.Run(t, open) }

// Deviations are known differences of a server that Loggia tolerates.
type Deviations struct {
	// IgnoresConditions: a conditional put overwrites. The probe detects this.
	IgnoresConditions bool
	// RealFolders: a folder can be read like an object, and "a/b" is listed before "a-b". No key of Loggia is
	// a folder's name, or such a name followed by '-' or '.'.
	RealFolders bool
	// AbortsOverwrittenReads: a read can fail while its object is overwritten. It never returns other bytes.
	AbortsOverwrittenReads bool
	// SlowConditions: many concurrent conditional puts of one key can time out.
	SlowConditions bool
}

// Run is like the function Run, but allows for the deviations.
func (d Deviations) Run(t *testing.T, open func(t *testing.T) blobstore.Store) {
	writers := 16
	if d.SlowConditions {
		writers = 3
	}

	putIfAbsent := func(t *testing.T, s blobstore.Store) { testPutIfAbsent(t, s, writers) }
	if d.IgnoresConditions {
		putIfAbsent = func(t *testing.T, s blobstore.Store) {
			put(t, s, "taken", nil)
			if stored, err := s.(blobstore.ConditionalPutter).PutIfAbsent(within(t), "taken", nil); !stored {
				t.Errorf("IgnoresConditions is set, but the put was refused: %v", err)
			}
		}
	}

	for _, part := range []struct {
		name string
		run  func(*testing.T, blobstore.Store)
	}{
		{"PutGet", testPutGet},
		{"Overwrite", testOverwrite},
		{"PutIfAbsent", putIfAbsent},
		{"Ranges", testRanges},
		{"RangesOutside", testRangesOutside},
		{"NotFound", d.testNotFound},
		{"InvalidKeys", testInvalidKeys},
		{"Sizes", testSizes},
		{"PutKeepsNoReference", testNoReference},
		{"Stat", testStat},
		{"Delete", testDelete},
		{"ListOrder", d.testListOrder},
		{"ListPrefixAfter", d.testListPrefixAfter},
		{"ListMany", testListMany},
		{"ListStops", d.testListStops},
		{"Copy", testCopy},
		{"Links", testLinks},
		{"Canceled", testCanceled},
		{"CanceledOnItsWay", testCanceledInFlight},
		{"Atomic", d.testAtomic},
		{"Concurrent", testConcurrent},
		{"Capacity", testCapacity},
	} {
		t.Run(part.name, func(t *testing.T) { part.run(t, open(t)) })
	}
}

// callTimeout limits one call, allowing for a loaded machine.
const callTimeout = 2 * time.Minute

func within(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), callTimeout)
	t.Cleanup(cancel)
	return ctx
}

// content returns n pseudorandom bytes, seeded by name.
func content(name string, n int) []byte {
	seed := [32]byte{}
	copy(seed[:], name)
	b := make([]byte, n)
	_, _ = rand.NewChaCha8(seed).Read(b) // never fails
	return b
}

func put(t *testing.T, s blobstore.Store, key string, data []byte) {
	t.Helper()
	if err := s.Put(within(t), key, data); err != nil {
		t.Fatalf("put %s (%d bytes): %v", key, len(data), err)
	}
}

func read(ctx context.Context, s blobstore.Store, key string, off, n int64) ([]byte, error) {
	r, err := s.Get(ctx, key, off, n)
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(r)
	if cerr := r.Close(); err == nil {
		err = cerr
	}
	return data, err
}

func wantContent(t *testing.T, s blobstore.Store, key string, want []byte) {
	t.Helper()
	got, err := read(within(t), s, key, 0, -1)
	if err != nil {
		t.Fatalf("get %s: %v", key, err)
	}
	if !bytes.Equal(got, want) {
		t.Fatalf("get %s: %d bytes that differ from the %d put", key, len(got), len(want))
	}
}

func wantError(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s: got error %v, want %v", what, got, want)
	}
}

func list(t *testing.T, s blobstore.Store, prefix, after string) []string {
	t.Helper()
	keys := []string{}
	err := s.List(within(t), prefix, after, func(i blobstore.Info) error {
		keys = append(keys, i.Key)
		return nil
	})
	if err != nil {
		t.Fatalf("list %q after %q: %v", prefix, after, err)
	}
	return keys
}

func keyf(format string, args ...any) string { return fmt.Sprintf(format, args...) }
