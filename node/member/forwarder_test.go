package member

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/peer"
	"loggia/gallery"
	"loggia/node/links"
)

func TestForwardWaitsUntilTheLinkStaysDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		go io.Copy(io.Discard, far)
		table := links.New("0", Roster{Gossip: gossiped{{}, {}}})
		f := Forwarder{"0", table, peer.NewClient(func(context.Context, gallery.NodeID) (net.Conn, error) { return near, nil })}
		time.AfterFunc(time.Minute, func() { table.Failed("1", io.EOF) })
		time.AfterFunc(time.Minute+10*time.Second, func() { table.Succeeded("1", 0) })
		time.AfterFunc(time.Hour, func() { table.Failed("1", io.EOF) })

		began := time.Now()
		_, err := f.Forward(httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", nil), "1", nil)
		if took := time.Since(began); !errors.Is(err, gallery.ErrUnavailable) || (took-time.Hour-linkDownTimeout).Abs() > time.Second {
			t.Errorf("after %v: %v", took, err)
		}
	})
}
