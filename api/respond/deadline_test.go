package respond

import (
	"bufio"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"loggia/testing/harness/simnet"
)

// torn is a body whose connection is reset.
type torn struct{}

func (torn) Read([]byte) (int, error) { return 0, syscall.ECONNRESET }

// A broken body is never an internal error. A body that is too long is reported as such.
func TestBodiesThatEndEarly(t *testing.T) {
	read := func(body io.Reader, limit int64) error {
		_, err := io.ReadAll(Body(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", body), limit))
		return err
	}
	if err := read(torn{}, 9); !errors.Is(err, io.ErrUnexpectedEOF) || !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("a reset: %v", err)
	}
	var large *http.MaxBytesError
	if err := read(strings.NewReader("0123456789"), 9); !errors.As(err, &large) || errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("a long one: %v", err)
	}
	if err := read(strings.NewReader("012345678"), 9); err != nil {
		t.Error(err)
	}
}

// A client that sends single bytes does not get a new timeout for each.
func TestBodiesThatTrickle(t *testing.T) {
	for _, x := range []struct {
		came  int64
		spent time.Duration
		want  time.Duration
	}{{0, 0, ioTimeout}, {2, 50 * time.Second, 10 * time.Second}, {2, 2 * ioTimeout, -ioTimeout}, {minBytesPerSecond * 3600, time.Hour, ioTimeout}, {minBytesPerSecond * 60, 90 * time.Second, ioTimeout / 2}} {
		m := moving{came: x.came, spent: x.spent}
		if got := m.left().Round(time.Second); got != x.want {
			t.Errorf("after %d bytes in %v: %v, want %v", x.came, x.spent, got, x.want)
		}
	}
}

// net/http cancels the context of a connection whose read has timed out, so a later request on it would fail.
func TestConnectionEndsAfterABodyTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := simnet.New(1, time.Millisecond)
		listener, err := network.Host("node").Listen("80")
		if err != nil {
			t.Fatal(err)
		}
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, Body(w, r, 100))
		})}
		go server.Serve(listener)
		defer server.Close()
		conn, err := network.Host("client").Dial(t.Context(), "node:80")
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()

		io.WriteString(conn, "POST / HTTP/1.1\r\nHost: node\r\nContent-Length: 2\r\n\r\na")
		time.Sleep(ioTimeout + 3*time.Second)
		io.WriteString(conn, "b")
		if resp, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil || !resp.Close {
			t.Errorf("the connection stays open: %+v, %v", resp, err)
		}
	})
}
