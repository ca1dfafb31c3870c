package publish

import (
	"context"
	"fmt"
	"os"

	"loggia/agent/localimage"
	v1 "loggia/api/v1"
	"loggia/internal/budget"
	"loggia/transfer/known"
	transfer "loggia/transfer/publish"
)

// earlySpans is how many spans each worker may chunk while the upload is opened: about 250 ms of work.
const earlySpans = 4

// Tracker shows the upload of one disk. Progress and Note may be called from several goroutines.
type Tracker interface {
	Progress(transfer.Progress)
	Note(text string)
	Done(transfer.Result, error)
}

// UploadError is the error of an upload that has not ended. Nothing has been created from its disk.
type UploadError struct {
	Path      string
	Resumable bool // a later attempt that is not fresh continues this upload
	Fresh     bool // this attempt was told to start from scratch

	name string
	err  error
}

func (e *UploadError) Error() string { return fmt.Sprintf("%s %s: %v", e.name, e.Path, e.err) }

func (e *UploadError) Unwrap() error { return e.err }

type upload struct {
	name    string
	source  Source
	request v1.UploadRequest // without id and size
	fresh   bool
	sha256  bool
	purpose string // keeps it from resuming other uploads of the same file to the same target
	reads   int    // how many concurrent reads a remote disk needs, if it knows
}

// resumeRequest returns the request that starts or resumes the upload, without the size. With restart, the upload gets
// a new id. unsaved is set if the id could not be saved for a later attempt; the request is valid all the same.
func (u upload) resumeRequest(restart bool) (r v1.UploadRequest, unsaved error) {
	r = u.request
	r.ID, unsaved = uploadID(u.source, r.Target+r.EncryptionSet+u.purpose, u.fresh || restart)
	return r, unsaved
}

// send uploads one disk. After an error, the result still has the id of an upload that was opened.
func (p Publisher) send(ctx context.Context, u upload) (v1.Upload, error) {
	if u.source.Remote != nil {
		return p.sendRemote(ctx, u)
	}
	return p.sendDisk(ctx, u)
}

func (p Publisher) sendDisk(ctx context.Context, u upload) (v1.Upload, error) {
	request, unsaved := u.resumeRequest(false)
	if unsaved != nil && p.Warn != nil {
		p.Warn(fmt.Sprintf("the upload of %s cannot resume if this command is interrupted: %v; "+
			"set XDG_STATE_HOME to a writable directory", u.source.Path, unsaved))
	}

	var id string
	open := func(ctx context.Context, restart bool) (v1.UploadRequest, error) {
		if restart {
			request, _ = u.resumeRequest(true) // an old id that stays saved only leads to another restart
		}
		id, request.Size = request.ID, u.source.Disk.Size()
		request.Sample = sampleOf(ctx, request.Base, u.source)
		return request, nil
	}

	tracker := p.Track(u.name, u.source.Path)
	nodes := known.NewRecorder()
	o := p.transferOptions()
	o.SHA256 = u.sha256
	o.Early = earlySpans
	o.Nodes = nodes.Put
	o.Listing = u.source.Listing
	o.Progress = tracker.Progress
	if u.source.Remote != nil {
		o.Early = 0 // early spans would be downloaded twice
		o.Workers = max(remoteWorkers, u.reads)
	}

	done, result, err := p.Client.PublishDisk(ctx, open, u.source.Disk, o, tracker.Note)
	tracker.Done(result, err)
	if err != nil {
		idFile, _ := uploadFile(u.source, "") // an error leaves it empty
		failed := &UploadError{Path: u.source.Path, Resumable: idFile != "" && unsaved == nil, Fresh: u.fresh, name: u.name, err: err}
		return v1.Upload{ID: id}, failed
	}

	if !result.Root.IsZero() { // zero if an earlier run had completed the upload
		done.Root = result.Root.String()
		localimage.Remember(ctx, nodes, u.source.Disk.CacheKey(), result.Root)
	}
	return done, nil
}

func (p Publisher) transferOptions() transfer.Options {
	o := transfer.Options{Budget: p.Budget, TempDir: os.TempDir()}
	if o.Budget == nil {
		o.Budget = budget.Alone()
	}
	return o
}
