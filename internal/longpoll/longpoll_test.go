package longpoll

import (
	"bufio"
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

type client struct {
	*testing.T
	net.Conn
	in    *bufio.Reader
	pool  *Pool
	ended chan error // the context's error after each wait
	queue *delay
}

// delay is an Intake.
type delay struct {
	time.Duration
	seen time.Duration // by the last request's handler
}

func (d *delay) AdmitReturn(context.Context) { time.Sleep(d.Duration) }

// withClient connects to a server that responds with the path: to /plain at once, and to others after a minute.
func withClient(t *testing.T, test func(client)) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		queue := new(delay)
		c := client{t, near, bufio.NewReader(near), NewPool(far.LocalAddr(), queue, slog.New(slog.DiscardHandler)), make(chan error, 9), queue}
		server := &http.Server{Handler: c, ConnContext: ConnContext}
		go server.Serve(c.pool)
		defer server.Close()
		c.pool.returned <- far
		test(c)
	})
}

func (c client) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if c.queue.seen = Queued(r); r.URL.Path == "/plain" {
		io.WriteString(w, r.URL.Path)
		return
	}
	waited := false
	c.pool.Serve(w, r, func(ctx context.Context, w http.ResponseWriter) func() {
		if waited && r.URL.Path == "/panic" {
			panic("in a step")
		} else if waited {
			c.ended <- ctx.Err()
			io.WriteString(w, r.URL.Path)
			return nil
		}
		waited = true
		return func() {
			select {
			case <-time.After(time.Minute):
			case <-ctx.Done():
			}
		}
	})
}

func get(path string) string { return "GET " + path + " HTTP/1.1\r\nHost: h\r\n\r\n" }

func (c client) exchange(requests string, bodies ...string) {
	c.Helper()
	io.WriteString(c.Conn, requests)
	for _, want := range bodies {
		response, err := http.ReadResponse(c.in, nil)
		if err != nil {
			c.Fatal(err)
		}
		if got, err := io.ReadAll(response.Body); err != nil || string(got) != want {
			c.Fatalf("got %q, %v; want %q", got, err, want)
		}
	}
}

func (c client) expectClosedAfter(want time.Duration) {
	c.Helper()
	began := time.Now()
	if _, err := c.in.ReadByte(); err != io.EOF || time.Since(began) != want {
		c.Fatalf("%v after %v, want EOF after %v", err, time.Since(began), want)
	}
}

func TestConnectionServesFurtherRequests(t *testing.T) {
	withClient(t, func(c client) {
		for _, path := range []string{"/a", "/b", "/plain", "/c"} {
			c.exchange(get(path), path)
		}
		c.exchange(get("/d")+get("/e")+get("/plain")+get("/f"), "/d", "/e", "/plain", "/f")
		c.expectClosedAfter(IdleTimeout)
	})
}

func TestOnlyARepeatedPollIsPaced(t *testing.T) {
	withClient(t, func(c client) {
		c.queue.Duration = time.Second
		for _, step := range []struct {
			path         string
			wait, queued time.Duration
		}{{"/a", time.Minute, 0}, {"/a", time.Minute, time.Second}, {"/plain", 0, 0}, {"/a", time.Minute, 0}} {
			began := time.Now()
			if c.exchange(get(step.path), step.path); time.Since(began) != step.wait+step.queued || c.queue.seen != step.queued {
				t.Fatalf("%+v took %v, and was queued for %v", step, time.Since(began), c.queue.seen)
			}
		}
	})
}

func TestConnectionEnds(t *testing.T) {
	for _, request := range []string{"GET /a HTTP/1.0\r\n\r\n", "GET /a HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n"} {
		withClient(t, func(c client) { c.exchange(request, "/a"); c.expectClosedAfter(0) })
	}
	withClient(t, func(c client) { c.exchange(get("/panic")); c.expectClosedAfter(time.Minute) })
	withClient(t, func(c client) { c.exchange(get("/a")); c.pool.Close(); c.expectClosedAfter(0) })
	withClient(t, func(c client) {
		c.exchange(get("/a"))
		if c.Close(); <-c.ended == nil {
			c.Fatal("the wait outlasted its client")
		}
	})
}
