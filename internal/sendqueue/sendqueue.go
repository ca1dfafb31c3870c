// Package sendqueue limits the bytes that the kernel queues for a client and has not sent yet.
//
// Linux queues up to 4 MiB for each connection, and wakes a writer only once a third of that is free. A crowd of slow
// clients would fill gigabytes, and a client that reads steadily would look stalled for minutes.
package sendqueue

import (
	"context"
	"syscall"
)

type socketKey struct{}

// WithSocket returns a context for the requests of a connection. socket may be nil.
func WithSocket(ctx context.Context, socket syscall.Conn) context.Context {
	return context.WithValue(ctx, socketKey{}, socket)
}

// Limit sets the limit of the context's connection; 0 restores the system's. Bytes in flight do not count, so it does not
// slow a distant client. Call it before a response begins, because a queue above the limit blocks writes until it has
// drained. It does nothing without a socket or outside Linux.
func Limit(ctx context.Context, bytes int) {
	socket, ok := ctx.Value(socketKey{}).(syscall.Conn)
	if !ok {
		return
	}
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { setLimit(fd, bytes) }) // fails only for a closed connection
	}
}
