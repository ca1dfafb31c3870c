// Package debug serves the pprof profiles of a running node. It is off by default, and never listens on a network.
package debug

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/http/pprof"
	"os"
	"runtime"
	"strings"
	"time"
)

// The sampling rates of the block and mutex profiles. They are low enough to have no noticeable cost.
const (
	blockRate     = 10_000 // nanoseconds waited per sample
	mutexFraction = 100    // one in this many contended locks is sampled
)

// Check validates an address. It must be "unix:" followed by an absolute path, or a loopback host:port.
func Check(address string) error {
	if path, ok := strings.CutPrefix(address, "unix:"); ok {
		if !strings.HasPrefix(path, "/") {
			return fmt.Errorf("%q: the socket must have an absolute path", address)
		}
		return nil
	}
	host, _, err := net.SplitHostPort(address)
	if ip := net.ParseIP(host); err != nil || ip == nil || !ip.IsLoopback() {
		return fmt.Errorf("%q: must be unix:/PATH, or IP:PORT on loopback", address)
	}
	return nil
}

// Server serves Go's pprof profiles below /debug/pprof/.
type Server struct {
	server *http.Server
	done   chan struct{}
	err    error // the result of Serve; valid once done is closed
}

// Open listens at an address that passes Check. A Unix socket gets mode 0600 and replaces any stale socket at its path.
func Open(ctx context.Context, address string) (*Server, error) {
	if err := Check(address); err != nil {
		return nil, err
	}
	l, err := listen(ctx, address)
	if err != nil {
		return nil, fmt.Errorf("debug listener: %w", err)
	}
	runtime.SetBlockProfileRate(blockRate)
	runtime.SetMutexProfileFraction(mutexFraction)
	d := &Server{done: make(chan struct{}), server: &http.Server{Handler: routes(), ReadHeaderTimeout: 10 * time.Second}}
	go func() { // ends with Close
		defer close(d.done)
		if err := d.server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			d.err = err
		}
	}()
	return d, nil
}

func listen(ctx context.Context, address string) (net.Listener, error) {
	var c net.ListenConfig
	path, ok := strings.CutPrefix(address, "unix:")
	if !ok {
		return c.Listen(ctx, "tcp", address)
	}
	if st, err := os.Lstat(path); err == nil && st.Mode()&fs.ModeSocket != 0 {
		if err := os.Remove(path); err != nil {
			return nil, err
		}
	}
	l, err := c.Listen(ctx, "unix", path)
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(path, 0o600); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

func routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /debug/pprof/", pprof.Index)
	mux.HandleFunc("GET /debug/pprof/cmdline", pprof.Cmdline)
	mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("GET /debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
	return mux
}

// Close stops the server, aborts running profiles and waits for them.
func (d *Server) Close() error {
	runtime.SetBlockProfileRate(0)
	runtime.SetMutexProfileFraction(0)
	err := d.server.Close()
	<-d.done
	return errors.Join(err, d.err)
}
