package bulk

import (
	"crypto/tls"
	"errors"
	"io"
)

var errLonger = errors.New("body exceeds its declared length")

// conn wraps a TLS connection to add ReadFrom, which net/http uses to send request bodies.
type conn struct{ *tls.Conn }

// ReadFrom implements io.ReaderFrom. net/http calls it after the header, with the body limited to its Content-Length.
// If the body implements io.WriterTo, it is encrypted directly from its memory instead of being copied through a 32 KiB
// buffer.
func (c *conn) ReadFrom(r io.Reader) (int64, error) {
	if l, ok := r.(*io.LimitedReader); ok {
		if body, ok := l.R.(io.WriterTo); ok {
			to := &limited{c.Conn, l.N}
			n, err := body.WriteTo(to)
			l.N = to.left
			return n, err
		}
	}
	return io.Copy(c.Conn, r)
}

// limited is a writer that accepts at most left bytes.
type limited struct {
	w    io.Writer
	left int64
}

func (l *limited) Write(b []byte) (int, error) {
	fit := b[:min(int64(len(b)), l.left)]
	n, err := l.w.Write(fit)
	l.left -= int64(n)
	if err == nil && n < len(b) {
		err = errLonger
	}
	return n, err
}
