package client

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/transfer/chunk"
	"loggia/transfer/publish"
	"loggia/transfer/wire"
)

// patience is how long a publish goes on trying the nodes of its region while none takes anything.
const patience = 10 * time.Minute

// PublishDisk uploads a disk and returns the upload with its disk. ask is called while the disk is read already, and says what it is uploaded as; nothing is
// sent before. It is called once more, with fresh, where an upload of that id has come to its end without a disk, or is in another region: then it returns another id.
//
// Called again with the same id, by this process or another, PublishDisk sends only what is not durable. It goes on after a node has failed: with the next one,
// until none has taken anything for ten minutes.
func (c *Client) PublishDisk(ctx context.Context, ask func(ctx context.Context, fresh bool) (v1.UploadRequest, error), src publish.Source, o publish.Options, tell func(string)) (v1.Upload, publish.Result, error) {
	p := &publishing{c: c, ask: ask, patience: backoff.ProgressTimeout{Limit: patience}}
	for attempt := 0; ; attempt++ {
		res, err := p.once(ctx, src, o)
		if err == nil || ctx.Err() != nil || p.Remote == nil || !again(err) {
			return p.upload, res, err
		}
		if p.moved.Swap(false) && unreachable(err) { // this node takes what it is sent: it is the way to it that broke
			attempt = 0
		}
		if errors.Is(err, gallery.ErrStaleRepository) || full(err) { // all is there, but for what others removed meanwhile; or others are before it
			p.patience.Progressed()
		}
		if p.patience.Expired(time.Now()) {
			return p.upload, res, fmt.Errorf("no node in the region accepted the upload within %v; run the same command again to resume: %w", patience, err)
		}
		tell(fmt.Sprintf("upload interrupted, resuming: %v", err))
		o.Early = 0 // not for a node that may not come back
		if attempt > 0 {
			c.Next()
		}
		if err := backoff.Sleep(ctx, min(time.Duration(attempt+1)*500*time.Millisecond, 5*time.Second)); err != nil {
			return p.upload, res, err
		}
	}
}

// publishing is an upload that is opened while its disk is read: a publish.Remote.
type publishing struct {
	c        *Client
	ask      func(ctx context.Context, fresh bool) (v1.UploadRequest, error)
	request  v1.UploadRequest
	*Remote  // nil until the upload was opened for the first time
	upload   v1.Upload
	closed   error // why the last try did not open it
	moved    atomic.Bool
	patience backoff.ProgressTimeout
}

// errCompleted: an earlier call had done it all.
var errCompleted = errors.New("the upload is already complete")

// once takes the upload to the node in use, sends what is missing and commits.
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
	commit := v1.UploadCommit{Root: res.Root.String()}
	if !res.SHA256.IsZero() {
		commit.SHA256 = res.SHA256.String()
	}
	p.upload, err = p.c.CommitUpload(ctx, p.request.ID, commit)
	return res, err
}

// Known implements publish.Remote, which calls it first: it opens the upload.
func (p *publishing) Known(ctx context.Context, fn func(chunk.ID) error) error {
	if p.closed = p.open(ctx); p.closed != nil {
		return p.closed
	}
	return p.Remote.Known(ctx, fn)
}

// Send implements publish.Remote.
func (p *publishing) Send(ctx context.Context, worker int, batch []byte) error {
	err := p.Remote.Send(ctx, worker, batch)
	if err == nil {
		p.patience.Progressed()
		p.moved.Store(true)
	}
	return err
}

func (p *publishing) open(ctx context.Context) (err error) {
	if p.Remote == nil {
		if p.request, err = p.ask(ctx, false); err != nil {
			return err
		}
		err = p.create(ctx)
		elsewhere := errors.Is(err, gallery.ErrElsewhere) // an earlier run began it in another region
		if elsewhere {
			_ = p.c.AbandonUpload(ctx, p.request.ID) // otherwise it expires
		} else if err != nil {
			return err
		}
		if elsewhere || over(p.upload) {
			if p.request, err = p.ask(ctx, true); err != nil {
				return err
			}
			if err = p.create(ctx); err != nil {
				return err
			}
		}
		p.Remote = p.c.Remote(p.request.ID)
	}
	if p.upload.State != "Completed" {
		if p.upload, err = p.c.ResumeUpload(ctx, p.request); err != nil {
			return err
		}
		if over(p.upload) {
			return &gallery.Error{Kind: gallery.ErrConflict, Op: "publish", Resource: p.request.ID, Message: "the upload was closed by another client"}
		}
	}
	if p.upload.State == "Completed" {
		return errCompleted
	}
	return nil
}

// create opens the upload of p.request.
func (p *publishing) create(ctx context.Context) (err error) {
	p.upload, err = p.c.OpenUpload(ctx, p.request)
	if errors.Is(err, gallery.ErrInvalid) && strings.Contains(err.Error(), `unknown field "location"`) { // a node of an earlier release
		p.request.Location = ""
		p.upload, err = p.c.OpenUpload(ctx, p.request)
	}
	return err
}

// over says whether an upload has ended and there is no disk of it, or not any more.
func over(u v1.Upload) bool { return u.State == "Abandoned" || u.State == "Completed" && u.Root == "" }

// again says whether another node, or the same one later, may go on with the upload.
func again(err error) bool {
	return errors.Is(err, gallery.ErrUnavailable) || errors.Is(err, gallery.ErrElsewhere) || errors.Is(err, gallery.ErrNoLeader) ||
		errors.Is(err, gallery.ErrUnknownOutcome) || errors.Is(err, wire.ErrTruncated) || errors.Is(err, gallery.ErrStaleClaim) ||
		errors.Is(err, gallery.ErrStaleRepository)
}

// full says whether a node answered that it takes in as many uploads as it can.
func full(err error) bool {
	var g *gallery.Error
	return errors.As(err, &g) && g.Kind == gallery.ErrUnavailable && g.Field == v1.TargetUploads
}
