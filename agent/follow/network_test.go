package follow

import (
	"context"
	"encoding/pem"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"loggia/api/client"
)

// pipes is a listener in memory, which also works in virtual time.
type pipes struct {
	conns chan net.Conn
	close func()
}

func (p pipes) Accept() (net.Conn, error) {
	if conn, open := <-p.conns; open {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (p pipes) Close() error { p.close(); return nil }
func (pipes) Addr() net.Addr { return &net.TCPAddr{} }

func (p pipes) dial(context.Context, string, string) (net.Conn, error) {
	near, far := net.Pipe()
	p.conns <- far
	return near, nil
}

func newHost(t *testing.T) *host {
	conns, node, dir := make(chan net.Conn), &fakeNode{}, t.TempDir()
	listener := pipes{conns, sync.OnceFunc(func() { close(conns) })}
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: node}}
	server.StartTLS()
	t.Cleanup(server.Close)
	ca := filepath.Join(dir, "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	return &host{t: t, node: node, file: filepath.Join(dir, "disk"),
		access: client.Options{Addresses: []string{"https://127.0.0.1"}, CACert: ca, Dial: listener.dial}}
}
