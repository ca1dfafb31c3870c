package sdk

import (
	"io"
	"os"
	"sync"

	"loggia/internal/progress"
	"loggia/internal/remedy"
)

// log writes to Options.Log in the terms of one method.
type log struct {
	progress.Writer
	terms remedy.Words
}

func (c *Client) log(t remedy.Words) log { return log{progress.Writer{Out: c.out}, t} }

func (l log) Notef(format string, args ...any) {
	l.Writer.Notef("%s", l.terms.Sprintf(format, args...))
}

func (l log) Warnf(format string, args ...any) { l.Notef("warning: "+format, args...) }

// serialized makes a writer safe for concurrent use. A file stays as it is, so that a terminal gets progress bars.
func serialized(w io.Writer) io.Writer {
	switch w.(type) {
	case nil:
		return io.Discard
	case *os.File:
		return w
	}
	return &lockedWriter{w: w}
}

type lockedWriter struct {
	mu sync.Mutex
	w  io.Writer
}

func (l *lockedWriter) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.w.Write(p)
}
