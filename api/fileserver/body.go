package fileserver

import (
	"cmp"
	"io"
	"net/http"
	"strconv"
	"sync"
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
	out := &smallWrites{next: respond.Stream(w)}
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
	return out.sent, err
}

func (w *bodyWriter) sendPlain(out io.Writer, length int64) error {
	read := func(p []byte, off int64) (int, []Frame, error) { return ReadPlain(w.file, p, off) }
	return w.sendBlocks(length, read, func(b *block) error {
		_, err := out.Write(b.buffer[:b.length])
		return err
	})
}

// block is a buffer and the results of a FrameReader.
type block struct {
	buffer []byte
	length int
	frames []Frame
	err    error
}

// sendBlocks reads length bytes in blocks. For each block, it checks that the caller still has access and then calls
// send. If the buffer budget allows it, the next block is read while the current one is sent.
func (w *bodyWriter) sendBlocks(length int64, read FrameReader, send func(*block) error) error {
	s := w.download.server
	off, err := w.file.Seek(0, io.SeekCurrent)
	end := off + length
	load := func(b *block, off int64) {
		limit := s.bufferSize()
		size := min(limit, end-off)
		if held := int64(cap(b.buffer)); held < size || held > limit {
			b.buffer = make([]byte, size)
		}
		b.length, b.frames, b.err = read(b.buffer[:size], off)
	}

	var reading sync.WaitGroup
	defer reading.Wait()
	defer s.convoys.leave(w)
	current := new(block)
	next := new(block)

	for ahead := false; off < end && err == nil; {
		began := time.Now()
		reading.Wait()
		if ahead {
			current, next = next, current
		} else {
			load(current, off)
		}
		w.readErr = cmp.Or(w.download.check(), current.err)
		if w.readErr != nil {
			return w.readErr
		}

		off += int64(current.length)
		ahead = off < end && 2*maxBuffer*s.downloads.Held() <= bufferBudget
		if ahead {
			reading.Go(func() { load(next, off) })
		} else {
			next.buffer = nil
		}

		if err = send(current); s.convoys.advance(w, off) && off < end {
			time.Sleep(min(time.Since(began)/pauseShare, maxPause))
		}
	}
	return err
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
		done = done + n
		w.sent = w.sent + int64(n)
	}
	return done, err
}
