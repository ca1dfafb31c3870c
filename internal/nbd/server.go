// Package nbd is a read-only Network Block Device server with one export. It supports the fixed newstyle handshake,
// structured replies, the base:allocation context and multiple connections.
package nbd

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"loggia/internal/backoff"
)

// Export is an immutable disk. The server passes only non-empty ranges inside it, from many goroutines.
type Export interface {
	Size() int64
	// Read fills p or fails.
	Read(ctx context.Context, p []byte, off int64) error
	// ReadCached fills p if that needs no network, and reports whether it did.
	ReadCached(p []byte, off int64) bool
	// BlockStatus returns the length, from 1 to limit, of the hole or data that starts at off. It may need the network.
	BlockStatus(ctx context.Context, off, limit int64) (length int64, hole bool, err error)
}

const handshakeTimeout = time.Minute

var be = binary.BigEndian

// Serve accepts connections until ctx ends. It closes l.
func Serve(ctx context.Context, l net.Listener, export Export, log *slog.Logger) {
	var sessions sync.WaitGroup
	defer sessions.Wait()
	defer l.Close()
	defer context.AfterFunc(ctx, func() { l.Close() })()
	for {
		conn, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // such as too many open files; the connected VMs must keep their disk
			log.Warn("cannot accept an NBD connection", "error", err)
			_ = backoff.Sleep(ctx, time.Second)
			continue
		}
		sessions.Go(func() {
			if err := serveConn(ctx, conn, export, log); err != nil && err != io.EOF && ctx.Err() == nil {
				log.Warn("NBD connection failed", "error", err)
			}
		})
	}
}

type session struct {
	in     *bufio.Reader
	export Export
	log    *slog.Logger

	structured, allocation bool // negotiated

	writing sync.Mutex
	out     io.WriteCloser
}

func serveConn(ctx context.Context, conn net.Conn, export Export, log *slog.Logger) error {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	s := &session{in: bufio.NewReader(conn), out: conn, export: export, log: log}
	timeout := time.AfterFunc(handshakeTimeout, func() { conn.Close() })
	err := s.handshake()
	timeout.Stop()
	if err != nil {
		return err
	}
	return s.transmit(ctx)
}

// send writes one message. A failure closes the connection, which the next read reports.
func (s *session) send(parts ...[]byte) {
	s.writing.Lock()
	defer s.writing.Unlock()
	if _, err := (*net.Buffers)(&parts).WriteTo(s.out); err != nil {
		s.out.Close()
	}
}

// encode concatenates fixed-size integers and byte slices in network order.
func encode(fields ...any) (b []byte) {
	for _, field := range fields {
		var err error
		if b, err = binary.Append(b, be, field); err != nil {
			panic(err) // depends on the types only
		}
	}
	return b
}
