package bulk

import (
	"bufio"
	"net"
)

// readAhead is the size of a connection's read buffer. TLS reads one record at a time, and some services send 4 KiB
// records, so system calls would dominate. Buffers above 64 KiB were no faster.
const readAhead = 64 << 10

// bufferedConn is a connection with a read buffer.
type bufferedConn struct {
	net.Conn
	buffered *bufio.Reader
}

func newBufferedConn(c net.Conn) *bufferedConn {
	return &bufferedConn{c, bufio.NewReaderSize(c, readAhead)}
}

func (a *bufferedConn) Read(b []byte) (int, error) { return a.buffered.Read(b) }
