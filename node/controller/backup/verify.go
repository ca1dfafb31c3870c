package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"loggia/blobstore"
)

// errDamaged marks a backup that was read and is wrong. After any other error, the backup may be intact.
var errDamaged = errors.New("is damaged")

// verified is the backup that was last read successfully.
type verified struct {
	blobstore.Info
	file file
	at   time.Time
}

// intervals returns how often the newest backup is looked up, and how often it is read although it looks unchanged.
// Requests to a bucket can cost money.
func (s *Scheduler) intervals() (lookUp, read time.Duration) {
	if s.o.Config.S3 != nil {
		return time.Minute, time.Hour
	}
	return 15 * time.Second, 10 * time.Minute
}

// newestFailed checks the newest backup again if that is due, and reports whether it is damaged or gone.
func (s *Scheduler) newestFailed(ctx context.Context) bool {
	if lookUp, _ := s.intervals(); s.verified.Key == "" || time.Since(s.lookedUp) < lookUp {
		return false
	}
	ctx, cancel := s.withTimeout(ctx)
	defer cancel()
	return s.verify(ctx, s.verified.file) != nil
}

// verify reads a backup and checks its content. It skips the read if this backup was verified recently, and its size
// and modification time are unchanged.
func (s *Scheduler) verify(ctx context.Context, f file) error {
	name := f.name()
	last := s.verified
	s.verified = verified{}
	s.lookedUp = time.Now()
	info, err := s.destination.stat(ctx, name)
	if _, again := s.intervals(); err == nil && (info.Key != last.Key || info.Size != last.Size ||
		!info.Modified.Equal(last.Modified) || time.Since(last.at) >= again) {
		last, err = verified{info, f, time.Now()}, s.read(ctx, f)
	}
	if err == nil {
		s.verified = last
	} else if ctx.Err() == nil && !s.unreadable {
		s.o.Log.Warn("the newest backup is unusable", "file", name, "error", err)
	}
	if errors.Is(err, errDamaged) {
		s.damaged[name] = true
	}
	return err
}

func (s *Scheduler) read(ctx context.Context, f file) error {
	body, err := s.destination.read(ctx, f.name())
	if err != nil {
		return err
	}
	defer body.Close()
	r := &trackedReader{Reader: body}
	check := s.o.Source.Verify
	if f.encrypted() {
		check = f.verifyChecksum
	}
	if err := check(r); err != nil && r.failure == nil {
		return fmt.Errorf("%s %w: %w", f.name(), errDamaged, err)
	}
	return r.failure
}

// trackedReader remembers a read error, to tell it from wrong content.
type trackedReader struct {
	io.Reader
	failure error
}

func (r *trackedReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if err != nil && err != io.EOF {
		r.failure = err
	}
	return n, err
}

func readBackError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("a backup counts only once the node has read it back: %w", err)
}
