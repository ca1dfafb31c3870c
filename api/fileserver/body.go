package fileserver

import (
	"cmp"
	"io"
	"net/http"
	"strconv"
	"time"

	"loggia/api/respond"
)

// bodyWriter is the response writer for http.ServeContent. It copies the file in large blocks, checks before it sends
// each block that the caller still has access, and applies the content encoding.
type bodyWriter struct {
	http.ResponseWriter
	download *Download
	encoding string
	file     *io.SectionReader // http.ServeContent seeks to the start of the range
	readErr  error
	held     int // a 200 or 206 status that is held back until the first bytes have been read; otherwise 0
}

// WriteHeader implements http.ResponseWriter. Compressed bytes differ between replicas, so their ETag is weak.
func (w *bodyWriter) WriteHeader(status int) {
	if header := w.Header(); w.encoding != "" && status == http.StatusOK {
		header.Del("Content-Length")
		header.Set("Content-Encoding", w.encoding)
		header.Set("ETag", "W/"+header.Get("ETag"))
	}
	if status == http.StatusOK || status == http.StatusPartialContent {
		w.held = status
		return
	}
	w.ResponseWriter.WriteHeader(status)
}

// sendHeader sends the status that WriteHeader has held back, if any.
func (w *bodyWriter) sendHeader() {
	if w.held != 0 {
		w.ResponseWriter.WriteHeader(w.held)
		w.held = 0
	}
}

// Write implements http.ResponseWriter.
func (w *bodyWriter) Write(p []byte) (int, error) {
	w.sendHeader()
	return w.ResponseWriter.Write(p)
}

// Unwrap lets http.ResponseController set deadlines.
func (w *bodyWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// ReadFrom implements io.ReaderFrom. http.ServeContent ignores its results.
func (w *bodyWriter) ReadFrom(io.Reader) (int64, error) {
	out := respond.Download(w.download.request.Context(), w, w.download.server.downloads.Held())
	var err error
	switch w.encoding {
	case "zstd":
		err = w.sendZstd(out)
	case "gzip":
		err = w.sendGzip(out)
	default:
		var length int64
		if length, err = strconv.ParseInt(w.Header().Get("Content-Length"), 10, 64); err == nil {
			err = w.sendPlain(out, length)
		}
	}
	return 0, err
}

func (w *bodyWriter) readPlain(p []byte, off int64) (int, []Frame, error) {
	return ReadPlain(w.file, p, off)
}

func (w *bodyWriter) sendPlain(out io.Writer, length int64) error {
	return w.sendBlocks(length, w.readPlain, func(b *block) error {
		_, err := out.Write(b.buffer[:b.length])
		return err
	})
}

// sendBlocks reads length bytes in blocks. For each block, it checks that the caller still has access and then calls send.
func (w *bodyWriter) sendBlocks(length int64, read FrameReader, send func(*block) error) error {
	s := w.download.server
	off, err := w.file.Seek(0, io.SeekCurrent)
	q := &blockQueue{download: w.download, read: read, compress: w.encoding == "zstd", off: off, end: off + length}
	defer q.discard()
	defer s.convoys.leave(w)

	for q.off < q.end && err == nil {
		began := time.Now()
		b := q.next()
		w.readErr = cmp.Or(w.download.check(), b.err)
		if w.readErr != nil {
			return w.readErr
		}
		q.readAhead()
		if err = send(b); s.convoys.advance(w, q.off) && q.off < q.end {
			time.Sleep(min(time.Since(began)/pauseShare, maxPause))
		}
	}
	return err
}
