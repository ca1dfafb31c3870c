package respond

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"
)

// A client has ioTimeout for each part of a long body, and must also keep up a minimum average rate in bytes per
// second. A slower client would hold memory that others are waiting for.
const (
	ioTimeout         = time.Minute
	minBytesPerSecond = 4 << 10
)

// Body returns a request body of at most limit bytes, with deadlines. Each read may take 1 minute, and all reads
// together 1 minute more than they would at 4 KiB/s. Any failure of the client or the network gives
// io.ErrUnexpectedEOF, so that it is not mistaken for an internal error.
func Body(w http.ResponseWriter, r *http.Request, limit int64) io.Reader {
	return &moving{r: http.MaxBytesReader(w, r.Body, limit), c: http.NewResponseController(w)}
}

type moving struct {
	r io.Reader
	c *http.ResponseController

	came  int64
	spent time.Duration // time spent in reads; the time between them is the server's
}

// left is how long the next read may take.
func (m *moving) left() time.Duration {
	return min(ioTimeout, ioTimeout+time.Duration(m.came)*time.Second/minBytesPerSecond-m.spent)
}

func (m *moving) Read(b []byte) (int, error) {
	// Setting a deadline fails only without a connection, as in tests. The deadline is cleared right after the read,
	// because the server keeps reading to detect a closed connection, and a timeout there would cancel the request.
	// After a timeout, the deadline stays set so that the server closes the connection. The connection is unusable by
	// then, because the server has canceled the context of all later requests on it.
	began := time.Now()
	_ = m.c.SetReadDeadline(began.Add(m.left()))
	n, err := m.r.Read(b)
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		_ = m.c.SetReadDeadline(time.Time{})
	}
	m.came = m.came + int64(n)
	m.spent = m.spent + time.Since(began)
	if large := (*http.MaxBytesError)(nil); err != nil && err != io.EOF && !errors.As(err, &large) {
		err = fmt.Errorf("%w: %w", io.ErrUnexpectedEOF, err)
	}
	return n, err
}

// Stream returns a response writer on which each write times out after 1 minute.
func Stream(w http.ResponseWriter) io.Writer {
	return &flowing{w: w, c: http.NewResponseController(w)}
}

type flowing struct {
	w io.Writer
	c *http.ResponseController
}

func (f *flowing) Write(b []byte) (int, error) {
	// The deadline is cleared afterwards, or it would also affect the next response on this connection.
	_ = f.c.SetWriteDeadline(time.Now().Add(ioTimeout))
	n, err := f.w.Write(b)
	_ = f.c.SetWriteDeadline(time.Time{})
	return n, err
}
