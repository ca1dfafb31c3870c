package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/google/uuid"

	"loggia/api/sample"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/admission"
	"loggia/internal/backoff"
	"loggia/internal/failure"
	"loggia/transfer/image"
)

// Receiving a file costs a connection and scratch space. Decoding it costs as much memory as an import.
var (
	receiveLimits = admission.Options{Capacity: 8, Headroom: true, MaxWait: 20 * time.Second, StallTimeout: time.Minute}
	decodeLimits  = admission.Options{Capacity: maxConcurrentImports}
)

const (
	// streamRetryLimit is how long storing a received file is retried without progress. It outlasts an election.
	streamRetryLimit = 2 * time.Minute
	// spaceCheckBytes is how much is read between two checks of the free space.
	spaceCheckBytes = 16 << 20
)

// Streams creates disks from files that clients send. It decodes and stores them as Loop does, but with the caller's
// permissions and within the caller's request. It is safe for concurrent use.
type Streams struct {
	l                   *Loop
	receiving, decoding *admission.Limiter

	mu      sync.Mutex
	active  int
	reserve int64 // the free space that the active streams must leave
}

// NewStreams returns a Streams that shares the loop's options and buffers.
func NewStreams(l *Loop) *Streams {
	return &Streams{l: l, receiving: admission.New(receiveLimits), decoding: admission.New(decodeLimits)}
}

// MaxFileSize is the limit of a file, before and after unpacking, in bytes.
func (s *Streams) MaxFileSize() int64 { return s.l.o.Fetch.MaxSize() }

// Ingest stores the disks of a file and returns their completed uploads, the OS disk first. template has the target,
// location and encryption set. size is the length of body, or -1. After an error, no upload is left.
func (s *Streams) Ingest(ctx context.Context, template v1.UploadRequest, o gallery.ImportOptions,
	body io.Reader, size int64) ([]v1.Upload, error) {
	slot, err := s.receiving.Acquire(ctx, admission.RequestFor(ctx, 1))
	if err != nil {
		return nil, &gallery.Error{
			Kind:    gallery.ErrLimit,
			Op:      "upload file",
			Message: "this node is receiving too many files; try again later or use another node",
		}
	}
	defer slot.Release()
	if err := s.probe(ctx, template); err != nil {
		return nil, err
	}
	room, err := s.enter()
	if err != nil {
		return nil, err
	}
	defer s.leave()
	if size > room {
		return nil, streamError(fmt.Errorf("%w: the file has %d bytes, and the node can use %d", image.ErrNoRoom, size, room))
	}

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	received := &decodeGate{ctx: ctx, body: body, limiter: s.decoding}
	defer received.release()
	options := s.l.imageOptions(o, room)
	options.Progress = s.watchSpace(cancel)
	img, err := image.LoadStream(ctx, received, options)
	if err != nil {
		return nil, streamError(cmp.Or(context.Cause(ctx), err))
	}
	defer img.Close()
	for _, warning := range img.Warnings {
		s.l.o.Log.Warn("import warning", "for", template.Target, "warning", warning)
	}
	var done []v1.Upload
	for _, disk := range img.Disks {
		request := template
		request.ID, request.Size = uuid.NewString(), disk.Size()
		upload, err := s.store(ctx, request, disk)
		if err != nil {
			s.Discard(ctx, append(done, v1.Upload{ID: request.ID}))
			return nil, streamError(err)
		}
		done = append(done, upload)
	}
	return done, nil
}

// Discard abandons uploads that no version will use. It works even if ctx is canceled, as after the client disconnects.
func (s *Streams) Discard(ctx context.Context, uploads []v1.Upload) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	for _, u := range uploads {
		if err := s.l.o.Uploads.Abandon(ctx, u.ID); err != nil && !errors.Is(err, gallery.ErrNotFound) {
			s.l.o.Log.Warn("failed to abandon an upload; it will expire", "upload", u.ID, "error", err)
		}
	}
}

// probe opens and abandons an upload of one sector. If a lock, a quota, a missing store or a missing leader would
// reject the real upload, the request thus fails before the client sends the file.
func (s *Streams) probe(ctx context.Context, request v1.UploadRequest) error {
	request.ID = uuid.NewString()
	request.Size = 512
	request.Base = []string{}
	upload, err := s.l.o.Uploads.Open(ctx, request)
	if err == nil {
		s.Discard(ctx, []v1.Upload{upload})
	}
	return err
}

func (s *Streams) store(ctx context.Context, request v1.UploadRequest, disk image.Disk) (v1.Upload, error) {
	j := &job{retryTimeout: &backoff.ProgressTimeout{Limit: streamRetryLimit}}
	request.Sample = sample.Take(ctx, disk).String()
	waits := backoff.New(backoff.Policy{Base: time.Second, Max: 10 * time.Second}, nil)
	for {
		err := s.l.publish(ctx, j, request, disk, s.l.o.Workers)
		if err == nil {
			return s.l.o.Uploads.Open(ctx, request) // it is complete, so this only reads it
		}
		if !isTransient(err) || j.retryTimeout.Expired(time.Now()) || backoff.Sleep(ctx, waits.Next()) != nil {
			return v1.Upload{}, err
		}
	}
}

func isTransient(err error) bool {
	switch gallery.KindOf(err) {
	case gallery.ErrUnavailable, gallery.ErrNoLeader, gallery.ErrUnknownOutcome, gallery.ErrStaleClaim,
		gallery.ErrStaleRepository, gallery.ErrElsewhere:
		return true
	}
	return false
}

// enter registers a new stream and returns the scratch space that it may use, in bytes. Together, the streams use at
// most half of the space that was free when the first of them began.
func (s *Streams) enter() (room int64, err error) {
	half, err := s.l.scratch().Room()
	if err != nil {
		return 0, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.active++
	if s.active == 1 {
		s.reserve = half
	}
	return max(1, 2*half-s.reserve), nil
}

func (s *Streams) leave() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.active--
}

// watchSpace returns a progress function that stops a stream when the free space falls below the reserve.
func (s *Streams) watchSpace(stop context.CancelCauseFunc) func(done, total int64) {
	s.mu.Lock()
	reserve := s.reserve
	checked := int64(0)
	s.mu.Unlock()
	return func(done, _ int64) {
		if done-checked < spaceCheckBytes {
			return
		}
		checked = done
		if half, err := s.l.scratch().Room(); err == nil && 2*half < reserve {
			stop(image.ErrNoRoom)
		}
	}
}

// decodeGate wraps a request body, and holds back its io.EOF until it has acquired a decoding slot. A slow sender thus
// holds no such slot while its file is still arriving.
type decodeGate struct {
	ctx     context.Context
	body    io.Reader
	limiter *admission.Limiter
	slot    *admission.Slot
}

func (g *decodeGate) Read(p []byte) (int, error) {
	n, err := g.body.Read(p)
	if err == io.EOF && g.slot == nil {
		slot, err := g.limiter.Acquire(g.ctx, admission.RequestFor(g.ctx, 1))
		if err != nil {
			return n, err
		}
		g.slot = slot
	}
	return n, err
}

func (g *decodeGate) release() {
	if g.slot != nil {
		g.slot.Release()
	}
}

// streamError converts an error from decoding a file to a gallery.Error, so that the client receives its message.
func streamError(err error) error {
	reason, _ := reasonOf(err)
	var own *gallery.Error
	var tooLarge *http.MaxBytesError
	switch {
	case errors.As(err, &own), errors.As(err, &tooLarge):
		return err
	case errors.Is(err, image.ErrNoRoom):
		return &gallery.Error{
			Kind:    gallery.ErrLimit,
			Op:      "upload file",
			Field:   "body",
			Message: fmt.Sprintf("%v; use loggia publish, which needs no scratch space on the node", failure.Detailed(err)),
		}
	case reason == gallery.ReasonSourceInvalid:
		return &gallery.Error{Kind: gallery.ErrInvalid, Op: "upload file", Message: failure.Detailed(err)}
	case errors.Is(err, io.ErrUnexpectedEOF):
		return &gallery.Error{Kind: gallery.ErrInvalid, Op: "upload file", Message: "the request body is incomplete"}
	}
	return err
}
