package client

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"loggia/api/storedsize"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/httpclient"
	"loggia/internal/inflight"
	"loggia/transfer/chunk"
	"loggia/transfer/publish"
	"loggia/transfer/wire"
)

// publishTimeout is how long a publish keeps trying the nodes of its region without progress.
const publishTimeout = 10 * time.Minute

// PublishDisk uploads a disk and returns the completed upload. It starts to read the disk, calls ask for the upload
// request, and sends nothing before ask returns. If the upload with that id has ended without a disk or is in another
// region, it calls ask again with fresh set, and ask must return a new id.
//
// A later call with the same id, from any process, sends only what is not durable yet. If a node fails, PublishDisk
// resumes on the next one. It gives up after 10 minutes without progress.
//
// tell receives a message for each interruption, and may be nil. If ask is nil, the upload gets a new id and no target.
func (c *Client) PublishDisk(ctx context.Context, ask func(ctx context.Context, fresh bool) (v1.UploadRequest, error),
	src publish.Source, o publish.Options, tell func(string)) (v1.Upload, publish.Result, error) {
	if tell == nil {
		tell = func(string) {}
	}
	if ask == nil {
		ask = func(context.Context, bool) (v1.UploadRequest, error) {
			return v1.UploadRequest{ID: uuid.NewString(), Size: src.Size()}, nil
		}
	}
	p := &publishing{c: c, ask: ask, progress: backoff.ProgressTimeout{Limit: publishTimeout}}
	if o.Link == nil {
		o.Link = o.NewLink()
	}

	for attempt, refusals := 0, 0; ; attempt++ {
		res, err := p.once(ctx, src, o)
		if storedsize.Requested(err) && p.request.StoredSize == 0 {
			tell("the store refuses the upload; measuring whether the disk fits into another")
			if p.request.StoredSize, err = storedsize.Measure(ctx, src, o); err != nil {
				return p.upload, res, err
			}
			p.progress.Progressed()
			continue
		}
		if err == nil || ctx.Err() != nil || p.Remote == nil || !resumable(err) {
			return p.upload, res, err
		}
		refusals++
		if !Misconfigured(err) {
			refusals = 0
		} else if refusals >= c.Nodes() {
			return p.upload, res, err
		}
		if p.moved.Swap(false) && unreachable(err) { // the node accepted data, so only the connection failed
			attempt = 0
		}
		// Neither a concurrent GC run nor a wait in the queue is a lack of progress.
		if errors.Is(err, gallery.ErrStaleRepository) || nodeFull(err) {
			p.progress.Progressed()
		}
		if p.progress.Expired(time.Now()) {
			return p.upload, res, fmt.Errorf("no node in the region accepted the upload within %v; "+
				"run the same command again to resume: %w", publishTimeout, err)
		}
		tell(fmt.Sprintf("upload interrupted, resuming: %v", err))
		if limit, found := p.timeLimit(); found {
			tell(fmt.Sprintf("requests keep ending after %v, which suggests that a proxy has a time limit; "+
				"sending fewer and smaller batches, and if that fails too, raise the proxy's timeout", limit.Round(time.Second)))
		}
		o.Early = 0 // do not read ahead for a node that may not return
		if attempt > 0 || refusals > 0 {
			c.Next()
		}
		wait := min(time.Duration(attempt+1)*500*time.Millisecond, 5*time.Second)
		if err := backoff.Sleep(ctx, max(wait, RetryAfter(err))); err != nil {
			return p.upload, res, err
		}
	}
}

// publishing is a publish.Remote that opens its upload while the disk is already being read.
type publishing struct {
	c        *Client
	ask      func(ctx context.Context, fresh bool) (v1.UploadRequest, error)
	request  v1.UploadRequest
	*Remote  // nil until the upload was opened for the first time
	upload   v1.Upload
	closed   error // why the last attempt could not open the upload
	hadBase  bool
	moved    atomic.Bool
	progress backoff.ProgressTimeout

	cutAfter     atomic.Int64  // how long the first batch that broke off in this attempt had taken
	lastCutAfter time.Duration // the same for the previous attempt
}

// minTimeLimit is how long a batch must have run for its failure to count as a timeout.
const minTimeLimit = 2 * time.Second

// timeLimit detects a proxy that limits the duration of requests. It reports whether, in each of the last 2 attempts, a
// batch failed after about the same time, and returns that time. Call it once after each failed attempt.
func (p *publishing) timeLimit() (limit time.Duration, found bool) {
	previous := p.lastCutAfter
	limit = time.Duration(p.cutAfter.Swap(0))
	p.lastCutAfter = limit
	return limit, limit >= minTimeLimit && (limit-previous).Abs() < limit/10
}

// errCompleted means that an earlier call has completed the upload.
var errCompleted = errors.New("the upload is already complete")

// once makes one attempt: it moves the upload to the current node, sends what is missing, and commits.
func (p *publishing) once(ctx context.Context, src publish.Source, o publish.Options) (publish.Result, error) {
	p.closed = nil
	res, err := publish.Run(ctx, p, src, o)
	switch {
	case errors.Is(err, errCompleted):
		return publish.Result{}, nil
	case p.closed != nil && errors.Is(err, p.closed):
		return res, p.closed
	case err != nil:
		return res, err
	}
	res.HadBase = p.hadBase
	commit := v1.UploadCommit{Root: res.Root.String()}
	if !res.SHA256.IsZero() {
		commit.SHA256 = res.SHA256.String()
	}
	p.upload, err = p.c.CommitUpload(ctx, p.request.ID, commit)
	return res, err
}

// Known implements publish.Remote. publish.Run calls it first, so it opens the upload.
func (p *publishing) Known(ctx context.Context, fn func(chunk.ID) error) error {
	p.closed = p.open(ctx)
	if p.closed != nil {
		return p.closed
	}
	return p.Remote.Known(ctx, func(id chunk.ID) error {
		p.hadBase = p.upload.Stored == 0
		return fn(id)
	})
}

// Send implements publish.Remote. It reports overload and timeouts to the window that limits the concurrent requests.
func (p *publishing) Send(ctx context.Context, worker int, batch []byte) error {
	began := time.Now()
	err := p.Remote.Send(ctx, worker, batch)
	if err == nil {
		p.progress.Progressed()
		p.moved.Store(true)
		return nil
	}

	request := inflight.SlotOf(ctx).Request
	switch {
	case ctx.Err() != nil:
	case refused(err):
		request.Overloaded()
		return inflight.Refusal{Err: err, After: RetryAfter(err)}
	case errors.Is(err, httpclient.ErrStalled):
		request.TimedOut()
	case resumable(err):
		p.cutAfter.CompareAndSwap(0, int64(time.Since(began)))
		if time.Since(began) >= minTimeLimit {
			request.TimedOut()
		} else if errors.Is(err, gallery.ErrUnavailable) || errors.Is(err, gallery.ErrUnknownOutcome) {
			request.Overloaded() // a server that refuses an upload may close the connection before its response is read
		}
	}
	return err
}

func (p *publishing) open(ctx context.Context) (err error) {
	if p.Remote == nil {
		if p.request, err = p.ask(ctx, false); err != nil {
			return err
		}
		p.upload, err = p.c.OpenUpload(ctx, p.request)
		elsewhere := errors.Is(err, gallery.ErrElsewhere) // an earlier run began it in another region
		if elsewhere {
			_ = p.c.AbandonUpload(ctx, p.request.ID) // otherwise it expires
		} else if err != nil {
			return err
		}
		if elsewhere || endedWithoutDisk(p.upload) {
			if p.request, err = p.ask(ctx, true); err != nil {
				return err
			}
			if p.upload, err = p.c.OpenUpload(ctx, p.request); err != nil {
				return err
			}
		}
		p.Remote = p.c.Remote(p.request.ID)
	}

	if p.upload.State != "Completed" {
		if p.upload, err = p.c.ResumeUpload(ctx, p.request); err != nil {
			return err
		}
		if endedWithoutDisk(p.upload) {
			return &gallery.Error{
				Kind:     gallery.ErrConflict,
				Op:       "publish",
				Resource: p.request.ID,
				Message:  "the upload was closed by another client",
			}
		}
	}

	if p.upload.State == "Completed" {
		return errCompleted
	}
	return nil
}

// endedWithoutDisk reports whether an upload was abandoned, or its disk has since been deleted.
func endedWithoutDisk(u v1.Upload) bool {
	return u.State == "Abandoned" || u.State == "Completed" && u.Root == ""
}

// resumable reports whether an upload can be resumed after err, on another node or later.
func resumable(err error) bool {
	return errors.Is(err, gallery.ErrUnavailable) || errors.Is(err, gallery.ErrElsewhere) || errors.Is(err, gallery.ErrNoLeader) ||
		errors.Is(err, gallery.ErrUnknownOutcome) || errors.Is(err, wire.ErrTruncated) || errors.Is(err, gallery.ErrStaleClaim) ||
		errors.Is(err, gallery.ErrStaleRepository) || refused(err)
}

// nodeFull reports whether err says that all upload slots of a node are taken.
func nodeFull(err error) bool {
	var g *gallery.Error
	return errors.As(err, &g) && g.Kind == gallery.ErrUnavailable && g.Field == v1.TargetUploads
}
