package fileserver

import (
	"io"
	"net/http"
	"strconv"

	"loggia/api/respond"
)

// bodyWriter makes http.ServeContent copy in large reads, with a check before each, and applies the content coding.
type bodyWriter struct {
	http.ResponseWriter
	download *Download
	encoding string
	buffer   []byte
	readErr  error
}

// WriteHeader implements http.ResponseWriter. Compressed bytes differ between replicas, so their ETag is weak.
func (w *bodyWriter) WriteHeader(status int) {
	if header := w.Header(); w.encoding != "" && status == http.StatusOK {
		header.Del("Content-Length")
		header.Set("Content-Encoding", w.encoding)
		header.Set("ETag", "W/"+header.Get("ETag"))
	}
	w.ResponseWriter.WriteHeader(status)
}

// ReadFrom implements io.ReaderFrom. http.ServeContent ignores its results.
func (w *bodyWriter) ReadFrom(body io.Reader) (int64, error) {
	out := &smallWrites{next: respond.Stream(w.ResponseWriter)}
	var err error
	switch w.encoding {
	case "zstd":
		err = w.sendZstd(out)
	case "gzip":
		err = w.sendGzip(out, body)
	default:
		var length int64
		if length, err = strconv.ParseInt(w.Header().Get("Content-Length"), 10, 64); err == nil {
			err = w.sendPlain(out, body, length)
		}
	}
	return out.sent, err
}

func (w *bodyWriter) sendPlain(out io.Writer, body io.Reader, length int64) error {
	for length > 0 {
		block, err := w.nextBlock(length)
		if err != nil {
			return err
		}
		if _, w.readErr = io.ReadFull(body, block); w.readErr != nil {
			return w.readErr
		}
		if _, err := out.Write(block); err != nil {
			return err
		}
		length -= int64(len(block))
	}
	return nil
}

// nextBlock checks the access and returns the buffer for the next read, sized for the server's current load.
func (w *bodyWriter) nextBlock(remaining int64) ([]byte, error) {
	if w.readErr = w.download.check(); w.readErr != nil {
		return nil, w.readErr
	}
	limit := w.download.server.bufferSize()
	size := min(limit, remaining)
	if held := int64(len(w.buffer)); held < size || held > limit {
		w.buffer = make([]byte, size)
	}
	return w.buffer[:size], nil
}

// smallWrites splits large writes, because each write has its own deadline.
type smallWrites struct {
	next io.Writer
	sent int64
}

func (w *smallWrites) Write(p []byte) (done int, err error) {
	for done < len(p) && err == nil {
		var n int
		n, err = w.next.Write(p[done:min(len(p), done+minBuffer)])
		done, w.sent = done+n, w.sent+int64(n)
	}
	return done, err
}
