package intake

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"loggia/internal/digest"
	"loggia/testing/harness/scale"
	"loggia/testing/harness/seeded"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
	"loggia/transfer/publish"
)

func TestPublishAndReadBack(t *testing.T) {
	r := seeded.Rand(t)
	for range 3 {
		d := randomDisk(r, 512*(1+r.IntN(scale.Of(15_000, 50_000))))
		g := newRegion(t)
		res, sent := g.publish(d)
		g.check(res, d)
		if res.Size != d.Size() || res.Data != sent.Data || res.New != sent.SentStored {
			t.Errorf("node %+v\nclient %+v", res, sent)
		}
	}
}

func TestAllHole(t *testing.T) {
	g, d := newRegion(t), make(disk, 3<<20)
	res, _ := g.publish(d)
	g.live = res.Index.Add
	g.check(res, d)
}

// Three nearly equal bases cost hardly more requests than one, and Known does not read them again.
func TestSharedBasesAreReadOnce(t *testing.T) {
	r, g := seeded.Rand(t), newRegion(t)
	d := make(disk, 40<<20)
	for span := range slices.Chunk(d, 1<<20) { // only the number of leaves matters
		copy(span, denseStart(r, 100_000))
	}
	var bases []chunk.ID
	for range 3 {
		res, _ := g.publish(d, bases...)
		bases = append(bases, res.Root)
		d = bytes.Clone(d)
		d[r.IntN(len(d))]++
	}
	cost := func(bases ...chunk.ID) (opening, telling int64) {
		before := g.repo.Requests()
		s := g.open(d, nil, bases...)
		opening = g.repo.Requests() - before
		seen := 0
		if err := s.Known(t.Context(), func(chunk.ID) error { seen++; return nil }); err != nil || seen == 0 {
			t.Fatal(seen, err)
		}
		return opening, g.repo.Requests() - before - opening
	}
	one, _ := cost(bases[:1]...)
	three, telling := cost(bases...)
	if three > one+8 || telling > 0 {
		t.Errorf("opening with one base took %d requests, with three %d, and Known took %d", one, three, telling)
	}
}

func TestBaseVersionIsNotSentAgain(t *testing.T) {
	r, g := seeded.Rand(t), newRegion(t)
	v1 := scaledDisk(r, 6<<20, 24<<20)
	first, _ := g.publish(v1)
	v2 := changed(r, v1, 5)
	second, sent := g.publish(v2, first.Root)
	g.check(second, v2)
	g.check(first, v1)
	if most := int64(5 * 4 * 128 << 10); sent.SentPlain > most {
		t.Errorf("sent %d bytes for five small changes, want at most %d", sent.SentPlain, most)
	}
}

// Chunks of versions that are not named as bases are not revealed to the client, which must send them.
func TestChunksOfOthersAreUnknown(t *testing.T) {
	r, g := seeded.Rand(t), newRegion(t)
	d := denseStart(r, 4<<20)
	first, sent := g.publish(d)
	second, again := g.publish(d)
	if again.SentPlain != sent.SentPlain || first.Root != second.Root {
		t.Errorf("first sent %d bytes, then %d", sent.SentPlain, again.SentPlain)
	}
	// A leaf alone is not enough to commit, even though the repository holds its chunks.
	s := g.open(d, nil)
	send(t, s, func(b *batch) { b.leaf(0, leafOf(t, d, 0)) })
	root := digest.Of([]byte("any"))
	if _, err := s.Commit(context.Background(), root); !errors.Is(err, ErrUnresolved) {
		t.Errorf("got %v, want %v", err, ErrUnresolved)
	}
}

func TestCommitIsIdempotent(t *testing.T) {
	r, g := seeded.Rand(t), newRegion(t)
	d := randomDisk(r, 3<<20)
	s := g.open(d, nil)
	sent, err := publish.Run(context.Background(), &remote{s: s}, d, clientOptions())
	if err != nil {
		t.Fatal(err)
	}
	var wrong *RootError
	if _, err := s.Commit(context.Background(), digest.Of([]byte("x"))); !errors.Is(err, ErrRoot) || !errors.As(err, &wrong) || wrong.Got != sent.Root {
		t.Fatalf("wrong root: got %v", err)
	}
	first := g.commit(s, sent.Root)
	again, err := s.Commit(context.Background(), sent.Root)
	if err != nil || fmt.Sprint(again) != fmt.Sprint(first) {
		t.Errorf("first %+v\nagain %+v, %v", first, again, err)
	}
	g.check(first, d)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Commit(context.Background(), sent.Root); !errors.Is(err, ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
}

// Accepted data reaches the store without a checkpoint. A crash loses at most the open packs, and a successor finds the
// rest.
func TestACrashLosesOpenPacksOnly(t *testing.T) {
	const openPacks = 5 * 8 << 20
	crashAt := scale.Of[int64](52<<20, 80<<20)
	g, d := newRegion(t), make(disk, crashAt+16<<20)
	rand.NewChaCha8([32]byte{7}).Read(d)
	s := g.open(d, nil)
	var most int64
	rem := &remote{s: s, fail: func(sent int) error {
		s.mu.Lock()
		accepted := s.accepted
		s.mu.Unlock()
		most = max(most, accepted-s.Durable())
		if accepted > crashAt {
			return errCrash
		}
		return nil
	}}
	if _, err := publish.Run(context.Background(), rem, d, clientOptions()); !errors.Is(err, errCrash) {
		t.Fatalf("got %v", err)
	}
	if s.listed != 0 {
		t.Fatalf("a checkpoint after %d bytes: this test needs to run without one", s.listed)
	}
	durable := s.Durable()
	s.Close()
	t.Logf("at most %d MiB were not durable, %d were in the end", most>>20, durable>>20)
	if most > openPacks {
		t.Errorf("%d bytes were not durable, more than the open packs hold", most)
	}
	if found := g.open(d, []uint64{s.Epoch}).Durable(); found < durable || durable < crashAt-openPacks {
		t.Errorf("a successor found %d bytes of the %d that were durable", found, durable)
	}
}

var errCrash = errors.New("crash")

// crash publishes until the given number of batches has been sent.
func crash(g *region, s *Session, d disk, batches int) (stored int64, root digest.Digest, err error) {
	rem := &remote{s: s, fail: func(sent int) error {
		if sent >= batches {
			return errCrash
		}
		return nil
	}}
	res, err := publish.Run(context.Background(), rem, d, clientOptions())
	if err != nil && !errors.Is(err, errCrash) {
		g.t.Fatal(err)
	}
	return rem.stored, res.Root, err
}

// A client that reconnects continues the same session and does not resend accepted data.
func TestClientReconnects(t *testing.T) {
	r, g := seeded.Rand(t), newRegion(t)
	d := scaledDisk(r, 14<<20, 40<<20)
	_, plain := newRegion(t).publish(d)
	s := g.open(d, nil)
	first, _, err := crash(g, s, d, 4)
	if err == nil {
		t.Fatal("the publish was not interrupted")
	}
	rem := &remote{s: s}
	res, err := publish.Run(context.Background(), rem, d, clientOptions())
	if err != nil {
		t.Fatal(err)
	}
	// Batches that the crash interrupted may be sent again.
	if again := first + rem.stored - plain.SentStored; again > 4*(2<<20) {
		t.Errorf("%d bytes were sent again", again)
	}
	g.check(g.commit(s, res.Root), d)
}

func TestCrashBeforeRaftCommit(t *testing.T) {
	r, g := seeded.Rand(t), newRegion(t)
	d := randomDisk(r, 6<<20)
	d[0] = 1 // a disk without data has no spans
	s := g.open(d, nil)
	sent, err := publish.Run(context.Background(), &remote{s: s}, d, clientOptions())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Commit(context.Background(), sent.Root); err != nil {
		t.Fatal(err)
	}
	s.Close()
	next := g.open(d, []uint64{s.Epoch})
	n := 0
	if err := next.Spans(context.Background(), func(manifest.SpanRef) error { n++; return nil }); err != nil || n == 0 {
		t.Fatalf("%d spans, %v", n, err)
	}
	rem := &remote{s: next}
	if _, err := publish.Run(context.Background(), rem, make(disk, len(d)), clientOptions()); err != nil {
		t.Fatal(err)
	}
	if rem.sent != 0 {
		t.Errorf("%d batches were sent again", rem.sent)
	}
	g.check(g.commit(next, sent.Root), d)
}

// Batches arrive in any order, and some twice.
func TestBatchesReorderedAndRepeated(t *testing.T) {
	r, g := seeded.Rand(t), newRegion(t)
	d := randomDisk(r, 24<<20)
	k := &keepAll{}
	opts := clientOptions()
	sent, err := publish.Run(context.Background(), k, d, opts)
	if err != nil {
		t.Fatal(err)
	}
	all := append(k.batches, k.batches[:len(k.batches)/2]...)
	r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	s := g.open(d, nil)
	errs := make(chan error, len(all))
	for _, b := range all {
		go func() { errs <- s.Batch(context.Background(), 0, bytes.NewReader(b)) }()
	}
	for range all {
		if err := <-errs; err != nil {
			t.Error(err)
		}
	}
	g.check(g.commit(s, sent.Root), d)
}

// keepAll is a Remote that keeps the batches.
type keepAll struct {
	mu      sync.Mutex
	batches [][]byte
}

func (k *keepAll) Send(_ context.Context, _ int, b []byte) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.batches = append(k.batches, bytes.Clone(b))
	return nil
}

func (k *keepAll) Known(context.Context, func(chunk.ID) error) error         { return nil }
func (k *keepAll) Spans(context.Context, func(manifest.SpanRef) error) error { return nil }

// Each publish adds a segment, and the cluster state holds a limited number, so segments must be merged.
func TestSegmentsStayFew(t *testing.T) {
	r, g := seeded.Rand(t), newRegion(t)
	last := map[int]disk{}
	var results []Result
	for i := range 50 {
		d := randomDisk(r, scale.Of(128<<10, 1<<20))
		res, _ := g.publish(d)
		results, last[i] = append(results, res), d
	}
	if len(g.live) > 15 {
		t.Errorf("%d live segments after %d publishes", len(g.live), len(results))
	}
	for i, res := range results {
		g.check(res, last[i])
	}
}
