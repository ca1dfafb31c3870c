package client

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/gallery"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/pull"
	"loggia/transfer/wire"
)

// nodes are fake nodes whose host names select their behavior.
type nodes struct{ asked []string }

// waits is a body that never delivers data.
type waits struct{ ctx context.Context }

func (w waits) Read([]byte) (int, error) {
	<-w.ctx.Done()
	return 0, w.ctx.Err()
}

func (waits) Close() error { return nil }

func (n *nodes) RoundTrip(r *http.Request) (*http.Response, error) {
	n.asked = append(n.asked, r.URL.Host)
	var empty bytes.Buffer // a tree without nodes
	if err := wire.NewWriter(&empty).End(); err != nil {
		return nil, err
	}
	ok := &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: io.NopCloser(&empty)}
	switch r.URL.Host {
	case "silent":
		<-r.Context().Done()
		return nil, r.Context().Err()
	case "stuck":
		ok.Body = waits{r.Context()}
	case "lacking":
		ok.StatusCode = http.StatusNotFound
		ok.Header.Set("Content-Type", "application/json")
		ok.Body = io.NopCloser(strings.NewReader(`{"error":{"code":"` + string(gallery.ErrNotFound) + `","message":"no copy"}}`))
	case "down":
		return nil, errors.New("connection refused")
	}
	return ok, nil
}

// A pull fails over from a node that stalls or whose region has no replica.
func TestPullFailsOver(t *testing.T) {
	for _, tc := range []struct {
		nodes string
		want  error
		took  time.Duration // at most
	}{
		{"silent good", io.EOF, stallTimeout},
		{"stuck good", io.EOF, stallTimeout},
		{"lacking good", io.EOF, 0},
		{"lacking lacking", gallery.ErrNotFound, 0},
		{"down good", io.EOF, 0},
		{"lacking down", gallery.ErrUnavailable, retryTimeout + pause},
		{"silent silent", gallery.ErrUnavailable, 4*stallTimeout + pause},
	} {
		synctest.Test(t, func(t *testing.T) {
			var addresses []string
			for name := range strings.FieldsSeq(tc.nodes) {
				addresses = append(addresses, "https://"+name)
			}
			c, err := New(Options{Addresses: addresses})
			if err != nil {
				t.Fatal(err)
			}
			n := &nodes{}
			c.http.Transport = n
			began := time.Now()
			tree, err := c.Disk("g", "i", "1.0.0", -1).Tree(t.Context())
			if err == nil {
				_, err = tree.Next()
				tree.Close()
			}
			if took := time.Since(began); !errors.Is(err, tc.want) || took > tc.took {
				t.Errorf("%s: after %v %v, want %v; asked %v", tc.nodes, took, err, tc.want, n.asked)
			}
		})
	}
}

// brittle is a node whose responses all break off after the frame of the first requested chunk.
type brittle struct {
	always *chunk.ID // if set, it sends this chunk instead
	asked  []int     // the number of chunks in each request
}

func (n *brittle) RoundTrip(r *http.Request) (*http.Response, error) {
	var ids []chunk.ID
	for in := wire.NewReader(r.Body, make([]byte, usualRecord)); ; {
		rec, err := in.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		ids = append(ids, rec.IDs...)
	}
	n.asked = append(n.asked, len(ids))
	if n.always != nil {
		ids[0] = *n.always
	}
	stored, _, err := frame.Encode(nil, []byte("x"), nil)
	if err != nil {
		return nil, err
	}
	var answer bytes.Buffer
	if err := wire.NewWriter(&answer).Frame([]chunk.Ref{{ID: ids[0], Length: 1}}, stored); err != nil {
		return nil, err
	}
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: io.NopCloser(&answer)}, nil
}

// Chunks that arrived before a response broke off are not requested again, so a pull finishes even if every response
// breaks.
func TestReceivedChunksAreNotFetchedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, err := New(Options{Addresses: []string{"https://brittle"}})
		if err != nil {
			t.Fatal(err)
		}
		n := &brittle{}
		c.http.Transport = n
		want := []pull.Want{{Span: 0, IDs: []chunk.ID{{1}, {2}}}, {Span: 7, IDs: []chunk.ID{{3}}}}
		var came []chunk.ID
		err = c.Disk("g", "i", "1.0.0", -1).Fetch(t.Context(), want, false, func(_ []byte, refs []chunk.Ref) error {
			came = append(came, refs[0].ID)
			return nil
		})
		if err != nil || !slices.Equal(came, []chunk.ID{{1}, {2}, {3}}) || !slices.Equal(n.asked, []int{3, 2, 1}) {
			t.Errorf("%v: %d frames arrived for requests of %v chunks, want 3 for 3, 2 and 1", err, len(came), n.asked)
		}
		if !slices.Equal(want[0].IDs, []chunk.ID{{1}, {2}}) {
			t.Errorf("the caller's list was changed: %v", want)
		}
	})
}

// A request is retried as long as the responses bring new chunks. Repeated chunks do not count as progress.
func TestRetryTimeoutCountsFromProgress(t *testing.T) {
	var ids []chunk.ID
	for i := range byte(3 * retryTimeout / pause) {
		ids = append(ids, chunk.ID{i})
	}
	for name, tc := range map[string]struct {
		node brittle
		want error
		took time.Duration
	}{
		"a new chunk each time":   {brittle{}, nil, 3 * retryTimeout},
		"the same chunk":          {brittle{always: &ids[0]}, errRead, retryTimeout},
		"a chunk that is not due": {brittle{always: &chunk.ID{1, 1}}, errRead, retryTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			c, err := New(Options{Addresses: []string{"https://brittle"}})
			if err != nil {
				t.Fatal(err)
			}
			c.http.Transport = &tc.node
			began := time.Now()
			err = c.Disk("g", "i", "1.0.0", -1).Fetch(ctx, []pull.Want{{IDs: ids}}, false, func([]byte, []chunk.Ref) error { return nil })
			if took := time.Since(began); !errors.Is(err, tc.want) || took != tc.took {
				t.Errorf("%s: %v after %v, want %v after %v", name, err, took, tc.want, tc.took)
			}
		})
	}
}
