package client

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"

	"loggia/api/v1"
	"loggia/transfer/pull"
	"loggia/transfer/wire"
)

// mixedNodes each send their own name as a tree node. The response of the one named "broken" has no end.
type mixedNodes struct{ requests []string }

func (n *mixedNodes) RoundTrip(r *http.Request) (*http.Response, error) {
	n.requests = append(n.requests, r.URL.RawQuery+" "+r.Header.Get(v1.UncountedHeader))
	var body bytes.Buffer
	w := wire.NewWriter(&body)
	err := w.Node([]byte(r.URL.Host))
	if r.URL.Host != "broken" {
		err = errors.Join(err, w.End())
	}
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: io.NopCloser(&body)}, err
}

func TestPartOfATreeStartsOverOnAnotherNodeAndCountsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, err := New(Options{Addresses: []string{"https://broken", "https://good"}})
		if err != nil {
			t.Fatal(err)
		}
		n := &mixedNodes{}
		c.http.Transport = n
		var got []string
		read := func(nodes pull.NodeReader) error {
			for {
				node, err := nodes.Next()
				if errors.Is(err, io.EOF) {
					return nil
				}
				if err != nil {
					return err
				}
				got = append(got, string(node))
			}
		}
		d := c.Disk("g", "i", "1.0.0", -1)
		if err := errors.Join(d.Outline(t.Context(), 5, read), d.Leaves(t.Context(), []int64{3, 1}, read)); err != nil {
			t.Fatal(err)
		}
		if want := []string{"broken", "good", "good"}; !slices.Equal(got, want) {
			t.Errorf("read %q, want %q", got, want)
		}
		if want := []string{"outlineAbove=5 ", "outlineAbove=5 1", "spans=3%2C1 1"}; !slices.Equal(n.requests, want) {
			t.Errorf("requested %q, want %q", n.requests, want)
		}
	})
}
