package main

import (
	"bytes"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"time"
)

const (
	originDelay = 50 * time.Millisecond
	byteTime    = 40 * time.Nanosecond // 200 Mbit/s
	bucketDelay = 30 * time.Millisecond
)

// origin is a vendor's web server. It responds after originDelay, and all responses share its bandwidth.
type origin struct {
	*httptest.Server
	sent atomic.Int64

	mu     sync.Mutex
	idleAt time.Time // when all that was written has been sent
}

func startOrigin(files http.Handler) *origin {
	o := new(origin)
	o.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(originDelay)
		w.Header().Set("ETag", `"1"`)
		files.ServeHTTP(limitedResponse{w, o}, r)
	}))
	return o
}

// reserve returns the time at which n more bytes have been sent.
func (o *origin) reserve(n int) time.Time {
	o.sent.Add(int64(n))
	o.mu.Lock()
	defer o.mu.Unlock()
	if burst := time.Now().Add(-10 * time.Millisecond); o.idleAt.Before(burst) {
		o.idleAt = burst
	}
	o.idleAt = o.idleAt.Add(time.Duration(n) * byteTime)
	return o.idleAt
}

type limitedResponse struct {
	http.ResponseWriter
	origin *origin
}

func (w limitedResponse) Write(p []byte) (int, error) {
	if wait := time.Until(w.origin.reserve(len(p))); wait > 5*time.Millisecond {
		time.Sleep(wait)
	}
	return w.ResponseWriter.Write(p)
}

// relay forwards connections until the listener is closed. It delays what clients send by bucketDelay, like the time to the
// first byte of a cloud's bucket. Delaying each packet instead would take much of the CPU time that is being measured.
func relay(l net.Listener, address string) {
	for {
		client, err := l.Accept()
		if err != nil {
			return
		}
		go forward(client, address)
	}
}

func forward(client net.Conn, address string) {
	defer client.Close()
	server, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	type delayed struct {
		data []byte
		due  time.Time
	}
	queue := make(chan delayed, 512)
	defer close(queue)
	go func() {
		defer client.Close()
		_, _ = io.Copy(client, server) // the client sees a failure as a closed connection
	}()
	go func() {
		defer server.Close()
		for d := range queue {
			time.Sleep(time.Until(d.due))
			_, _ = server.Write(d.data) // a failure also ends the copy above
		}
	}()
	for buffer := make([]byte, 128<<10); ; {
		n, err := client.Read(buffer)
		if err != nil {
			return
		}
		queue <- delayed{bytes.Clone(buffer[:n]), time.Now().Add(bucketDelay)}
	}
}
