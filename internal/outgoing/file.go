package outgoing

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// File provides random access to a remote file. It uses range requests if the server supports them, and otherwise
// downloads the file to disk. Of an Azure page blob, it downloads only the written pages. Reads use the context passed to
// Open. It is safe for concurrent use.
type File struct {
	ctx  context.Context
	c    *Client
	url  string
	at   atomic.Pointer[string] // the last redirect target; reused so that all ranges come from one mirror
	etag string                 // strong, or ""
	size int64
	sum  string // SHA-256 of the downloaded file

	validators []string
	header     http.Header // of range requests
	pages      *dataRanges // nil unless it is a page blob

	spool  *os.File // the downloaded file; nil if ranges are used
	blocks *Blocks
}

// Progress receives the bytes of a download to disk so far. total is 0 if the server does not give it.
type Progress func(done, total int64)

// Open opens the file at url, which may have at most max bytes. If the file must be downloaded, it is stored in dir,
// and progress (if non-nil) receives the byte count.
func (c *Client) Open(ctx context.Context, url string, max int64, dir string, progress Progress) (*File, error) {
	if err := c.Check(url); err != nil {
		return nil, err
	}

	scratch := Scratch{Dir: dir, Space: c.space}
	f := &File{ctx: ctx, c: c, url: url, header: http.Header{}}
	var resp *http.Response
	getFirstByte := func() (err error) {
		resp, err = c.get(ctx, url, 0, 0, f.header)
		return err
	}
	err := c.retry(ctx, getFirstByte)
	if err == nil && isPageBlob(resp) && !strings.HasPrefix(resp.Header.Get("ETag"), `"`) {
		resp.Body.Close()
		f.header.Set("X-Ms-Version", blobAPIVersion) // the default for anonymous requests has unquoted ETags
		err = c.retry(ctx, getFirstByte)
	}
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()

	if etag := resp.Header.Get("ETag"); strings.HasPrefix(etag, `"`) {
		f.etag = etag
	}

	if total, ok := total(resp); ok && f.etag != "" && contentCoding(resp) == "" && !c.unstable.contains(url) {
		f.size, f.validators = total, validators(resp)
		f.follow(resp)
		if !isPageBlob(resp) { // exports of managed disks take no conditions; each response's ETag is compared anyway
			f.header.Set("If-Match", f.etag)
		}
		f.blocks = NewBlocks(ctx, total, scratch, progress, f.fetchData)
		if err = tooLarge(total, max); err == nil && isPageBlob(resp) {
			if f.pages, err = f.listPages(); errors.Is(err, ErrChanged) {
				c.unstable.add(url)
			}
		}
		return f, err
	}

	if resp.StatusCode == http.StatusPartialContent { // the ranges cannot be combined safely
		resp.Body.Close()
		if resp, err = c.get(ctx, url, -1, -1, nil); err != nil {
			return nil, err
		}
		defer resp.Body.Close()
	}
	err = f.copy(resp, max, scratch, progress)
	if errors.Is(err, ErrNoRoom) {
		c.unstable.remove(url) // ranges need no disk space, and work if the file was only replaced
	}
	return f, err
}

// Identity identifies the content at this URL. It is the server's strong ETag, or else the SHA-256 of the downloaded
// file.
func (f *File) Identity() string {
	if f.spool != nil {
		return f.sum
	}
	return f.etag + " " + strconv.FormatInt(f.size, 10)
}

// total returns the file's full length from the response to a range request.
func total(resp *http.Response) (int64, bool) {
	if resp.StatusCode != http.StatusPartialContent {
		return 0, false
	}
	_, text, ok := strings.Cut(resp.Header.Get("Content-Range"), "/")
	n, err := strconv.ParseInt(text, 10, 64)
	return n, ok && err == nil && n >= 0
}

func tooLarge(n, max int64) error {
	if n > max {
		return fmt.Errorf("%w: %d bytes, at most %d", ErrTooLarge, n, max)
	}
	return nil
}

// copy downloads the whole body to disk.
func (f *File) copy(resp *http.Response, max int64, scratch Scratch, progress Progress) (err error) {
	if err := tooLarge(resp.ContentLength, max); err != nil {
		return err
	}
	room, err := scratch.Room()
	if err != nil {
		return err
	}
	if resp.ContentLength > room {
		return fmt.Errorf("%w: %d bytes needed, and the limit (half the free space) is %d", ErrNoRoom, resp.ContentLength, room)
	}

	if f.spool, err = spoolIn(scratch.Dir); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, f.Close())
		}
	}()

	guard := &spaceGuard{file: f.spool, scratch: scratch, keepFree: Reserve(room)}
	sum := sha256.New()
	f.validators = validators(resp)
	body := bufio.NewReaderSize(&watchedBody{r: resp.Body, progress: progress, length: resp.ContentLength}, peekSize)
	coding := contentCoding(resp)
	if coding == "gzip" && isMislabeledGzip(body, f.url, resp.Request.URL.String()) {
		coding = ""
	}
	f.size, err = copyDecoded(io.MultiWriter(guard, sum), body, coding, min(max, room)+1)
	if err != nil {
		return fmt.Errorf("read from %s: %w", resp.Request.URL.Host, err)
	}
	f.sum = hex.EncodeToString(sum.Sum(nil))

	if coding == "" && f.size < resp.ContentLength && f.size <= max {
		return fmt.Errorf("read from %s: %w", resp.Request.URL.Host, io.ErrUnexpectedEOF)
	}
	if f.size > room {
		return fmt.Errorf("%w: exceeds half the free space, %d bytes", ErrNoRoom, room)
	}
	return tooLarge(f.size, max)
}

// maxBlockTime is how long a server may take per blockSize bytes. A slower one would keep other imports waiting for a
// slot.
const maxBlockTime = 10 * time.Minute

var errSlow = fmt.Errorf("download stalled: less than %d MiB received in %v", blockSize>>20, maxBlockTime)

// watchedBody aborts a body that stalls or is too slow.
type watchedBody struct {
	r        io.ReadCloser
	progress Progress // may be nil
	length   int64    // for progress; -1 if unknown

	done, mark int64
	since      time.Time // of mark
}

func (a *watchedBody) Read(p []byte) (int, error) {
	if a.since.IsZero() {
		a.since = time.Now()
	}
	t := time.AfterFunc(idleTimeout, func() { a.r.Close() })
	defer t.Stop()
	n, err := a.r.Read(p)
	a.done += int64(n)
	if a.progress != nil && n > 0 {
		a.progress(a.done, max(a.length, 0))
	}
	switch now := time.Now(); {
	case a.done-a.mark >= blockSize:
		a.mark = a.done
		a.since = now
	case err == nil && now.Sub(a.since) > maxBlockTime:
		err = errSlow
	}
	return n, err
}

// Size is the length in bytes.
func (f *File) Size() int64 { return f.size }

// Downloaded reports whether Open has copied the file to disk. Otherwise reads fetch it by ranges.
func (f *File) Downloaded() bool { return f.spool != nil }

// Keep is Blocks.Keep. It does nothing if the file was downloaded.
func (f *File) Keep(ahead int) {
	if f.spool == nil {
		f.blocks.Keep(ahead)
	}
}

// Local reports whether the whole file is on disk, so that reads in any order are cheap.
func (f *File) Local() bool { return f.spool != nil || f.blocks.Local() }

// Close removes the downloaded file, if any.
func (f *File) Close() error {
	if f.spool == nil {
		return f.blocks.Close()
	}
	return f.spool.Close()
}

func (f *File) ReadAt(p []byte, off int64) (int, error) {
	if f.spool != nil {
		return f.spool.ReadAt(p, off)
	}
	n, err := f.blocks.ReadAt(p, off)
	if errors.Is(err, ErrChanged) {
		f.c.unstable.add(f.url)
	}
	return n, err
}

// follow records the URL that a response came from, after redirects.
func (f *File) follow(resp *http.Response) {
	at := resp.Request.URL.String()
	f.at.Store(&at)
}

// requestRange requests a range from the last redirect target. If that fails, it starts again from the original URL.
func (f *File) requestRange(from, to int64) (*http.Response, error) {
	at := *f.at.Load()
	resp, err := f.c.get(f.ctx, at, from, to, f.header)
	if err != nil && at != f.url && !errors.Is(err, ErrChanged) && f.ctx.Err() == nil {
		resp, err = f.c.get(f.ctx, f.url, from, to, f.header)
	}
	if err == nil {
		f.follow(resp)
	}
	return resp, err
}

func (f *File) fetch(b []byte, from int64) error {
	to := from + int64(len(b)) - 1
	resp, err := f.requestRange(from, to)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusPartialContent || resp.Header.Get("ETag") != f.etag || contentCoding(resp) != "" ||
		resp.Header.Get("Content-Range") != fmt.Sprintf("bytes %d-%d/%d", from, to, f.size) {
		return fmt.Errorf("read from %s: %w: the server returned the wrong range", resp.Request.URL.Host, ErrChanged)
	}
	if _, err := io.ReadFull(&watchedBody{r: resp.Body}, b); err != nil {
		return fmt.Errorf("read from %s: %w", resp.Request.URL.Host, refusal(err))
	}
	return nil
}
