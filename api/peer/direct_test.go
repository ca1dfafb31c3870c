package peer

import (
	"bytes"
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/inflight"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/replicate"
	"loggia/transfer/wire"
)

// sourceNode is a node with frames of one chunk each. It sends the last frame itself, and presigned URLs for the
// others.
type sourceNode struct {
	*Client
	store  http.HandlerFunc // nil serves the correct bytes
	origin string           // empty means the store's own
	frames [][]byte
	ids    []chunk.ID
	object []byte
	each   int // frames per range; 0 puts all in one

	// What the last fetch received.
	shown [][]int // the frames of each call
	again int     // frames that arrived twice

	mu    sync.Mutex
	asked [][]chunk.ID // of each request to the node
	links []bool       // whether each request asked for presigned URLs
}

func newSourceNode(t *testing.T) *sourceNode {
	t.Helper()
	return newSourceNodeOf(t, 1000, 1001, 1002, 1003, 1004)
}

// newSourceNodeOf returns a node with frames of these sizes.
func newSourceNodeOf(t *testing.T, sizes ...int) *sourceNode {
	t.Helper()
	s := &sourceNode{}
	for i, size := range sizes {
		f := bytes.Repeat([]byte{byte('a' + i)}, size)
		s.frames, s.ids = append(s.frames, f), append(s.ids, digest.Of(f))
	}
	last := len(sizes) - 1
	s.object = slices.Concat(s.frames[:last]...)
	srv := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		store := s.store
		s.mu.Unlock()
		if store != nil {
			store(w, r)
			return
		}
		s.honest(w, r)
	}))
	t.Cleanup(srv.Close)
	s.origin = srv.URL
	ca := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: srv.Certificate().Raw}))
	s.Client = serve(t, as(member, &service{frames: func(_ context.Context, _ gallery.DiskID, want []chunk.ID, links bool, w *wire.Writer) error {
		s.mu.Lock()
		s.asked, s.links = append(s.asked, slices.Clone(want)), append(s.links, links)
		s.mu.Unlock()
		if links && slices.Contains(want, s.ids[0]) {
			if err := w.Store(wire.Store{Origin: s.origin, CA: ca, Life: time.Minute}); err != nil {
				return err
			}
			x := wire.Range{Path: "/bucket/pack?signature"}
			for i, f := range s.frames[:last] {
				x.Frames = append(x.Frames, wire.RangeFrame{Stored: uint32(len(f)), Refs: []chunk.Ref{{ID: s.ids[i], Length: 7}}})
				if len(x.Frames) != s.each && i < last-1 {
					continue
				}
				if err := w.Range(x); err != nil {
					return err
				}
				x = wire.Range{Path: x.Path, Offset: x.Offset + x.Length()}
			}
			want = want[last:]
		}
		for _, id := range want {
			i := slices.Index(s.ids, id)
			if err := w.Frame([]chunk.Ref{{ID: id, Length: 7}}, s.frames[i]); err != nil {
				return err
			}
		}
		return nil
	}}))
	return s
}

// setStore replaces the store's handler while canceled requests of an earlier fetch may still arrive.
func (s *sourceNode) setStore(h http.HandlerFunc) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.store = h
}

func (s *sourceNode) honest(w http.ResponseWriter, r *http.Request) {
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(s.object))
}

// fetch requests everything and returns how often each frame was accepted. Like replication, it fails at a corrupt
// frame, keeps the frames before it, and ignores duplicates.
func (s *sourceNode) fetch(ctx context.Context, also func(n int) error) (came []int, err error) {
	return s.fetchInto(ctx, buffer.New(4<<20), also)
}

func (s *sourceNode) fetchInto(ctx context.Context, pool *buffer.Pool, also func(n int) error) (came []int, err error) {
	came = make([]int, len(s.frames))
	n := 0
	s.shown, s.again = nil, 0
	var one sync.Mutex
	_, err = s.Frames(ctx, member, disk, pool, s.ids, func(frames []replicate.Arrived) error {
		one.Lock()
		defer one.Unlock()
		var shown []int
		for _, f := range frames {
			shown = append(shown, slices.Index(s.ids, f.Refs[0].ID))
		}
		s.shown = append(s.shown, shown)
		for i, f := range frames {
			if n++; also != nil {
				if err := also(n); err != nil {
					return err
				}
			}
			if digest.Of(f.Stored) != f.Refs[0].ID {
				return fmt.Errorf("%w: chunk %s", replicate.ErrCorrupt, f.Refs[0].ID.Short())
			}
			if came[shown[i]] > 0 {
				s.again++
				continue
			}
			came[shown[i]]++
		}
		return nil
	})
	return came, err
}

// requests returns the node's requests since the last call.
func (s *sourceNode) requests() (n []int, links []bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, ids := range s.asked {
		n = append(n, len(ids))
	}
	links, s.asked, s.links = s.links, nil, nil
	return n, links
}

func (s *sourceNode) want(t *testing.T, came []int, err error, each int, n []int, links []bool) {
	t.Helper()
	for _, times := range came {
		if times != each {
			t.Errorf("frames arrived %v times", came)
			break
		}
	}
	if err != nil {
		t.Error(err)
	}
	if gotN, gotLinks := s.requests(); !slices.Equal(n, gotN) || !slices.Equal(links, gotLinks) {
		t.Errorf("the node was asked for %v chunks, links %v; want %v, %v", gotN, gotLinks, n, links)
	}
}

func TestFramesComeFromTheStore(t *testing.T) {
	s := newSourceNode(t)
	for range 2 {
		came, err := s.fetch(t.Context(), nil)
		s.want(t, came, err, 1, []int{5}, []bool{true})
	}
	if n := s.DirectBytes(); n != 2*int64(len(s.object)) {
		t.Errorf("%d bytes were read directly, want twice %d", n, len(s.object))
	}
}

// The frames of a range arrive in order. The first comes alone, and the others in batches that fit the buffer. A frame
// that is larger than the buffer gets its own allocation.
func TestFramesOfARangeAreBatched(t *testing.T) {
	const room = usualRecord
	s := newSourceNodeOf(t,
		10,
		room/2, room/4, room/4, // fills the buffer exactly
		room/2, room/2-1, // one byte is left
		2,
		room-1,
		room,
		room+1,
		3*room, 4,
		1, 2, 3,
		7)
	came, err := s.fetch(t.Context(), nil)
	s.want(t, came, err, 1, []int{len(s.frames)}, []bool{true})
	want := [][]int{{15}, {0}, {1, 2, 3}, {4, 5}, {6}, {7}, {8}, {9}, {10}, {11, 12, 13, 14}}
	if fmt.Sprint(s.shown) != fmt.Sprint(want) {
		t.Errorf("frames arrived as %v, want %v", s.shown, want)
	}
	if n := s.DirectBytes(); n != int64(len(s.object)) {
		t.Errorf("%d bytes were read directly, want %d", n, len(s.object))
	}
}

// If a store refuses, truncates or corrupts a range, the node sends only the missing frames. The store then gets a
// cooldown.
func TestStoreFailuresFallBackToTheNode(t *testing.T) {
	for name, c := range map[string]struct {
		store  func(s *sourceNode, w http.ResponseWriter, r *http.Request)
		origin string
		left   int // of four
		again  int // frames that arrive twice
	}{
		"refuses": {store: func(_ *sourceNode, w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }, left: 4},
		"throttles": {store: func(_ *sourceNode, w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusServiceUnavailable)
		}, left: 4},
		"gives other bytes": {store: func(s *sourceNode, w http.ResponseWriter, r *http.Request) {
			http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(append(bytes.Clone(s.object[:1500]), make([]byte, len(s.object))...)))
		}, left: 3},
		"gives other bytes behind right ones": {store: func(s *sourceNode, w http.ResponseWriter, r *http.Request) { // the second frame is in one batch with the third, which is corrupt
			http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(append(bytes.Clone(s.object[:2500]), make([]byte, len(s.object))...)))
		}, left: 3, again: 1},
		"has less": {store: func(s *sourceNode, w http.ResponseWriter, r *http.Request) {
			http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(s.object[:2500]))
		}, left: 4},
		"breaks off": {store: func(s *sourceNode, w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Range", fmt.Sprintf("bytes 0-%d/%d", len(s.object)-1, len(s.object)))
			w.Header().Set("Content-Length", fmt.Sprint(len(s.object)))
			w.WriteHeader(http.StatusPartialContent)
			_, _ = w.Write(s.object[:2500])
			panic(http.ErrAbortHandler)
		}, left: 2},
		"is not there":     {origin: "https://127.0.0.1:1", left: 4},
		"is in the clear":  {origin: "http://127.0.0.1:1", left: 4},
		"is this machine":  {origin: "https://0.0.0.0:PORT", left: 4},
		"is not an origin": {origin: "https://user@127.0.0.1/path", left: 4},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSourceNode(t)
			if c.store != nil {
				s.store = func(w http.ResponseWriter, r *http.Request) { c.store(s, w, r) }
			}
			if c.origin != "" {
				s.origin = strings.Replace(c.origin, ":PORT", s.origin[strings.LastIndex(s.origin, ":"):], 1)
			}
			came, err := s.fetch(t.Context(), nil)
			s.want(t, came, err, 1, []int{5, c.left}, []bool{true, false})
			if s.again != c.again {
				t.Errorf("%d frames arrived twice, want %d", s.again, c.again)
			}
			for n := 1; c.left < 4 && n < maxFailures; n++ { // a store that delivered something is tried again
				came, err = s.fetch(t.Context(), nil)
				s.want(t, came, err, 1, []int{5, c.left}, []bool{true, false})
			}
			came, err = s.fetch(t.Context(), nil)
			s.want(t, came, err, 1, []int{5}, []bool{false})
			if n := s.Connections(member); n != 1 {
				t.Errorf("%d connections to a store that is left alone", n)
			}
			if c.origin != "" {
				return
			}
			s.store = nil
			s.directReads.of[member].until = time.Now()
			came, err = s.fetch(t.Context(), nil)
			s.want(t, came, err, 1, []int{5}, []bool{true})
		})
	}
}

// crowd is a store that responds only once n requests are waiting. It can refuse the last of them.
func (s *sourceNode) crowd(n int, refuses bool) http.HandlerFunc {
	var here atomic.Int64
	all := make(chan struct{})
	return func(w http.ResponseWriter, r *http.Request) {
		switch at := here.Add(1); {
		case at == int64(n):
			close(all)
			if refuses {
				w.WriteHeader(http.StatusForbidden)
				return
			}
		case at < int64(n):
			<-all
		}
		s.honest(w, r)
	}
}

// Ranges are read in parallel from a store that is known to be reachable.
func TestRangesAreReadInParallel(t *testing.T) {
	s := newSourceNodeOf(t, slices.Repeat([]int{1000}, 3*inflight.Usual+1)...)
	s.each = 2
	all := len(s.frames)
	if n := s.Connections(member); n != 0 {
		t.Errorf("%d connections to an untested store, want 0 (unknown)", n)
	}
	s.setStore(s.crowd(1, false))
	came, err := s.fetch(t.Context(), nil)
	s.want(t, came, err, 1, []int{all}, []bool{true})
	if n := s.Connections(member); n != inflight.Usual {
		t.Errorf("%d connections to a store that was read, want %d", n, inflight.Usual)
	}
	s.setStore(s.crowd(inflight.Usual, false))
	came, err = s.fetch(t.Context(), nil)
	s.want(t, came, err, 1, []int{all}, []bool{true})
	// Without memory for more, one reader is enough.
	s.setStore(s.crowd(1, false))
	came, err = s.fetchInto(t.Context(), buffer.New(usualRecord), nil)
	s.want(t, came, err, 1, []int{all}, []bool{true})
	// One failure cancels the other reads, and the missing frames are requested from the node.
	s.setStore(s.crowd(inflight.Usual, true))
	came, err = s.fetch(t.Context(), nil)
	n, links := s.requests()
	if len(n) != 2 || n[0] != all || n[1] < s.each || n[1] >= all || links[1] {
		t.Errorf("the node was asked for %v chunks, links %v; want all %d, and then some without links", n, links, all)
	}
	s.asked, s.links = nil, nil
	s.want(t, came, err, 1, nil, nil)
	// A full local disk cancels them too, without another request.
	s.setStore(s.crowd(inflight.Usual, false))
	full := errors.New("the disk is full")
	_, err = s.fetch(t.Context(), func(n int) error {
		if n >= 3 {
			return full
		}
		return nil
	})
	if n, _ := s.requests(); !errors.Is(err, full) || len(n) != 1 {
		t.Errorf("%v after %d requests", err, len(n))
	}
}

// Only one request tests a store that may be unreachable.
func TestOneRequestTestsANewStore(t *testing.T) {
	s := newSourceNode(t)
	arrived, open := make(chan struct{}), make(chan struct{})
	s.store = func(w http.ResponseWriter, r *http.Request) {
		close(arrived)
		<-open
		s.honest(w, r)
	}
	var work sync.WaitGroup
	work.Go(func() {
		came, err := s.fetch(t.Context(), nil)
		s.want(t, came, err, 1, []int{5}, []bool{true})
	})
	<-arrived
	n, links := s.requests()
	came, err := s.fetch(t.Context(), nil)
	s.want(t, came, err, 1, []int{5}, []bool{false})
	s.asked, s.links = [][]chunk.ID{s.ids}, links
	if len(n) != 1 {
		t.Errorf("%d requests", len(n))
	}
	close(open)
	work.Wait()
	s.store = nil
	came, err = s.fetch(t.Context(), nil)
	s.want(t, came, err, 1, []int{5}, []bool{true})
}

// A request that gets no presigned URLs, as for manifest nodes, neither tests the store nor blocks others from doing
// so.
func TestResponseWithoutURLsTestsNoStore(t *testing.T) {
	s := newSourceNode(t)
	last := len(s.ids) - 1
	var inner []int
	_, err := s.Frames(t.Context(), member, disk, buffer.New(4<<20), s.ids[last:], func([]replicate.Arrived) error {
		came, err := s.fetch(t.Context(), nil)
		inner = came
		return err
	})
	s.want(t, inner, err, 1, []int{1, 5}, []bool{true, true})
	if n := s.DirectBytes(); n != int64(len(s.object)) {
		t.Errorf("%d bytes were read directly, want %d", n, len(s.object))
	}
}

// steering applies a bandwidth limit when the test says so.
type steering struct {
	limited atomic.Bool
	bytes   atomic.Int64
}

func (*steering) Begin(gallery.NodeID) (Sharers, func()) {
	return Sharers{Part: Whole, Nodes: 1}, func() {}
}

func (s *steering) Free(gallery.NodeID) bool { return !s.limited.Load() }

func (s *steering) Arriving(_ context.Context, _ gallery.NodeID, _ FrameParams, body io.Reader) (io.Reader, func()) {
	return io.TeeReader(body, counted{&s.bytes}), func() {}
}

type counted struct{ n *atomic.Int64 }

func (c counted) Write(b []byte) (int, error) { c.n.Add(int64(len(b))); return len(b), nil }

// A limit that is set during a direct read applies from the next batch on. The rest comes through the node, and the
// store is not marked as failed.
func TestLimitStopsDirectReads(t *testing.T) {
	s := newSourceNodeOf(t, slices.Repeat([]int{1000}, 1+maxFrameBatch+2+1)...)
	limits := &steering{}
	s.Limiter = limits
	came, err := s.fetch(t.Context(), func(n int) error {
		limits.limited.Store(n >= 3) // after the node's own frame, the first of the range, and one of the next batch
		return nil
	})
	all := len(s.frames)
	s.want(t, came, err, 1, []int{all, 2}, []bool{true, false})
	came, err = s.fetch(t.Context(), nil)
	s.want(t, came, err, 1, []int{all}, []bool{false})
	limits.limited.Store(false)
	was := limits.bytes.Load()
	came, err = s.fetch(t.Context(), nil)
	s.want(t, came, err, 1, []int{all}, []bool{true})
	if n := limits.bytes.Load() - was; n < int64(len(s.object)) {
		t.Errorf("%d bytes were counted as arriving, want those of the store, too", n)
	}
}

// An error of the UseFrames function or of the context ends the read without a retry.
func TestCallerErrorStopsDirectReads(t *testing.T) {
	s := newSourceNode(t)
	full := errors.New("the disk is full")
	_, err := s.fetch(t.Context(), func(n int) error {
		if n == 3 {
			return full
		}
		return nil
	})
	if n, _ := s.requests(); !errors.Is(err, full) || len(n) != 1 {
		t.Errorf("%v after %d requests", err, len(n))
	}
	gone := errors.New("nobody wants it any more")
	ctx, cancel := context.WithCancelCause(t.Context())
	arrived := make(chan struct{})
	s.store = func(_ http.ResponseWriter, r *http.Request) {
		close(arrived)
		<-r.Context().Done()
	}
	go func() { <-arrived; cancel(gone) }()
	_, err = s.fetch(ctx, nil)
	if n, _ := s.requests(); !errors.Is(err, gone) || len(n) != 1 {
		t.Errorf("%v after %d requests", err, len(n))
	}
	s.store = nil
	came, err := s.fetch(t.Context(), nil)
	s.want(t, came, err, 1, []int{5}, []bool{true})
}

// A response with unrequested or invalid presigned URLs is an error.
func TestUnrequestedURLsAreRefused(t *testing.T) {
	x := wire.Range{Path: "/x", Frames: []wire.RangeFrame{{Stored: 1}}}
	place := wire.Store{Origin: "https://127.0.0.1:1"}
	for name, c := range map[string]struct {
		limited bool
		answer  func(w *wire.Writer) error
	}{
		"unasked":         {true, func(w *wire.Writer) error { return errors.Join(w.Store(place), w.Range(x)) }},
		"unasked ranges":  {true, func(w *wire.Writer) error { return w.Range(x) }},
		"from nowhere":    {false, func(w *wire.Writer) error { return w.Range(x) }},
		"from two stores": {false, func(w *wire.Writer) error { return errors.Join(w.Store(place), w.Store(place)) }},
	} {
		cl := serve(t, as(member, &service{frames: func(_ context.Context, _ gallery.DiskID, _ []chunk.ID, _ bool, w *wire.Writer) error {
			return c.answer(w)
		}}))
		limits := &steering{}
		limits.limited.Store(c.limited)
		cl.Limiter = limits
		if _, err := cl.Frames(t.Context(), member, disk, buffer.New(4<<20), []chunk.ID{{}}, nil); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

// No request is sent before its buffer is available. Otherwise two nodes that replicate from each other could deadlock,
// each holding memory to send while it waits for memory to receive.
func TestNoRequestWithoutABuffer(t *testing.T) {
	s := newSourceNode(t)
	pool := buffer.New(usualRecord)
	all, err := pool.Get(t.Context(), usualRecord)
	if err != nil {
		t.Fatal(err)
	}
	defer all.Release()
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, err = s.Frames(ctx, member, disk, pool, s.ids, nil)
	if n, _ := s.requests(); !errors.Is(err, context.DeadlineExceeded) || len(n) != 0 {
		t.Errorf("%v after %d requests", err, len(n))
	}
}
