package importer

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/google/uuid"

	"loggia/api/authn"
	"loggia/api/chunks"
	"loggia/api/sample"
	"loggia/api/storedsize"
	v1 "loggia/api/v1"
	"loggia/blobstore"
	"loggia/diskformat"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/outgoing"
	"loggia/internal/pgp"
	"loggia/transfer/chunk"
	"loggia/transfer/image"
	"loggia/transfer/manifest"
	"loggia/transfer/publish"
)

// uploads is the UUID namespace of upload ids, which derive from the import's id and the source's identity. A retried
// import therefore resumes its upload, unless the source has changed.
var uploads = uuid.MustParse("0d5b6a3c-3c3b-4a53-8f1b-6a4d8b1f3f5e")

// once makes one attempt to upload the disks, and sets j.uploads.
func (l *Loop) once(ctx context.Context, j *job) error {
	// The user's permissions were checked when the import was requested. From here on the node acts on its own behalf.
	ctx = authn.With(ctx, authn.Principal{Name: "import"})
	ctx, cancel := context.WithCancel(ctx) // ends the requests that read ahead
	defer cancel()
	j.live.Set(v1.ImportOpening, 0, 0)
	if j.staged != nil {
		return l.publishStaged(ctx, j)
	}

	file, identity, err := l.open(ctx, j)
	if err != nil {
		return err
	}
	defer file.Close()

	id := l.uploadOf(string(j.imp.ID) + identity)
	j.uploads = []gallery.UploadID{id} // a changed source gets new uploads; the old ones expire
	var definition gallery.Image
	if j.osOf != nil {
		definition = *cmp.Or(l.o.State.View().Image(j.osOf.ImageRef), &definition)
	}
	row := l.o.State.View().Upload(id)
	if row != nil && row.State == gallery.UploadCompleted && !definition.Provisional {
		return nil
	}

	img, err := l.loadImage(ctx, j, file)
	if err != nil {
		return err
	}
	defer img.Close()
	for _, warning := range img.Warnings {
		l.o.Log.Warn("import warning", "for", j.target, "warning", warning)
	}

	j.biosOnly = j.osOf != nil && image.BIOSOnly(img.Disks[0])
	if definition.Provisional {
		j.machine = gallery.Machine(img.Machine())
	} else if j.biosOnly && definition.HyperVGeneration == gallery.GenerationV2 {
		l.o.Log.Warn("the disk is partitioned for a BIOS and has no EFI partition, but its definition boots with UEFI; "+
			"use one from loggia image create --generation V1", "for", j.target)
	}

	j.uploads = nil
	for n, disk := range img.Disks {
		if len(img.Disks) > 1 { // other IDs, so that the shortcut above cannot drop data disks
			id = l.uploadOf(fmt.Sprintf("%s%s disk %d", j.imp.ID, identity, n))
		}
		j.uploads = append(j.uploads, id)
		request := v1.UploadRequest{
			ID:            string(id),
			Size:          disk.Size(),
			Kind:          string(j.content),
			Target:        j.target,
			EncryptionSet: j.encryptionSet,
		}
		if isLocal(file, img) { // otherwise each read is a request
			request.Sample = sample.Take(ctx, disk).String()
		}
		if err := l.publish(ctx, j, request, disk, l.workersFor(file, img)); err != nil {
			return err
		}
	}
	return nil
}

func (l *Loop) publishStaged(ctx context.Context, j *job) error {
	disk, err := l.o.Pages.Open(j.staged)
	if err != nil {
		return err
	}
	defer disk.Close()
	id := l.uploadOf(string(j.imp.ID))
	j.uploads = []gallery.UploadID{id}
	request := v1.UploadRequest{ID: string(id), Size: disk.Size(), Kind: string(j.content), Target: j.target}
	return l.publish(ctx, j, request, disk, l.o.Workers)
}

// completion is the report of a finished import.
func (j *job) completion() command.Command {
	described := j.biosOnly || j.machine != gallery.Machine{}
	switch several := len(j.uploads) > 1; {
	case described && several:
		return &command.VersionImportedDisks{Ref: *j.osOf, Import: j.imp.ID, Uploads: j.uploads, BIOSOnly: j.biosOnly, Machine: j.machine}
	case described:
		return &command.VersionImported{Ref: *j.osOf, Import: j.imp.ID, Upload: j.uploads[0], BIOSOnly: j.biosOnly, Machine: j.machine}
	case several:
		return j.completeDisks(j.uploads)
	}
	return j.complete(j.uploads[0])
}

// uploadOf derives an upload id from a name. It skips the ids of abandoned uploads.
func (l *Loop) uploadOf(name string) gallery.UploadID {
	for {
		id := gallery.UploadID(uuid.NewSHA1(uploads, []byte(name)).String())
		if row := l.o.State.View().Upload(id); row == nil || row.State != gallery.UploadAbandoned {
			return id
		}
		name += " again"
	}
}

// open opens the source. identity changes if the source's content does. Stored disks never change.
func (l *Loop) open(ctx context.Context, j *job) (_ File, identity string, err error) {
	if j.imp.Source != "" {
		if d := l.o.State.View().Disk(j.imp.Source); d != nil && d.Domain.Encrypted() && j.encryptionSet == "" {
			return nil, "", unsupported("an encrypted disk cannot be copied without encryption")
		}
		f, err := l.stored(ctx, j.imp.Source)
		return f, "", err
	}
	f, err := l.o.Fetch.Open(ctx, &j.imp, l.o.TempDir, j.downloading)
	if err != nil {
		return nil, "", err
	}
	return f, " " + f.Identity(), nil
}

// errNoReplica means that the source disk has no replica in this region and will not get one.
var errNoReplica = errors.New("the source has no replica in this region")

// stored opens a disk of another domain. The error is temporary while the disk is being replicated to this region.
func (l *Loop) stored(ctx context.Context, id gallery.DiskID) (File, error) {
	v := l.o.State.View()
	if v.Disk(id) == nil {
		return nil, fmt.Errorf("%w: it was deleted", errNoReplica)
	}
	var regions []string
	for _, r := range v.ReplicasOfDisk(id) {
		if r.Key.Region == l.o.Region {
			return l.o.Disk(ctx, id)
		}
		regions = append(regions, string(r.Key.Region))
	}
	slices.Sort(regions)
	return nil, fmt.Errorf("%w: it is in %s but not in %s; replicate it there first",
		errNoReplica, strings.Join(slices.Compact(regions), ", "), l.o.Region)
}

func (l *Loop) publish(ctx context.Context, j *job, r v1.UploadRequest, disk diskformat.Disk, workers int) error {
	if j.measured.ID == r.ID {
		r.StoredSize = j.measured.StoredSize
	}
	options := publish.Options{Pool: l.o.Pool, TempDir: l.o.TempDir, Workers: workers}
	err := l.upload(ctx, j, r, disk, options)
	if !storedsize.Requested(err) {
		return err
	}
	if r.StoredSize, err = storedsize.Measure(ctx, disk, options); err != nil {
		return err
	}
	j.measured = r
	j.retryTimeout.Progressed()
	return l.upload(ctx, j, r, disk, options)
}

func (l *Loop) upload(ctx context.Context, j *job, r v1.UploadRequest, disk diskformat.Disk, options publish.Options) error {
	u, err := l.o.Uploads.Open(ctx, r)
	if err != nil || u.State == string(gallery.UploadCompleted) {
		return err
	}
	if u, err = l.o.Uploads.Take(ctx, r); err != nil || u.State == string(gallery.UploadCompleted) {
		return err
	}
	options.Progress = func(p publish.Progress) { j.live.Set(v1.ImportStoring, p.AllocatedRead, p.Allocated) }
	res, err := publish.Run(ctx, remote{l.o.Uploads, r.ID, j.retryTimeout}, disk, options)
	if errors.Is(err, gallery.ErrQuota) {
		_ = l.o.Uploads.Abandon(ctx, r.ID) // otherwise it is freed with its target, or expires
	}
	if err != nil {
		return err
	}
	_, err = l.o.Uploads.Commit(ctx, r.ID, v1.UploadCommit{Root: res.Root.String()})
	return err
}

// remote is an upload in this process.
type remote struct {
	u            chunks.Uploads
	id           string
	retryTimeout *backoff.ProgressTimeout
}

// Known implements publish.Remote.
func (r remote) Known(ctx context.Context, fn func(chunk.ID) error) error {
	return r.u.Known(ctx, r.id, fn)
}

// Spans implements publish.Remote.
func (r remote) Spans(ctx context.Context, fn func(manifest.SpanRef) error) error {
	return r.u.Spans(ctx, r.id, fn)
}

// Send implements publish.Remote.
func (r remote) Send(ctx context.Context, worker int, batch []byte) error {
	err := r.u.Batch(ctx, r.id, worker, bytes.NewReader(batch))
	if err == nil {
		r.retryTimeout.Progressed()
	}
	return err
}

// reasonOf returns the reason for a failed import, and whether the failure is permanent.
func reasonOf(err error) (gallery.Reason, bool) {
	// An error with a gallery.Kind comes from our own nodes or stores, so its cause must not be blamed on the source.
	if own := (*gallery.Error)(nil); errors.As(err, &own) && !errors.Is(err, blobstore.ErrFull) &&
		(own.Kind == gallery.ErrUnavailable || own.Kind == gallery.ErrInternal) {
		return gallery.ReasonStoreUnavailable, false
	}

	for _, x := range []struct {
		err    error
		reason gallery.Reason
		final  bool
	}{
		{blobstore.ErrFull, gallery.ReasonStoreFull, false}, // must precede ErrLimit, because an upload wraps it in one
		{blobstore.ErrReadOnly, gallery.ReasonStoreUnavailable, false},
		{outgoing.ErrForbidden, gallery.ReasonSourceForbidden, true}, {outgoing.ErrRefused, gallery.ReasonSourceForbidden, true},
		{blobstore.ErrForbidden, gallery.ReasonSourceForbidden, true},
		{outgoing.ErrInvalid, gallery.ReasonSourceInvalid, true}, {outgoing.ErrTooLarge, gallery.ReasonSourceInvalid, true},
		{outgoing.ErrContent, gallery.ReasonSourceInvalid, true}, {errNoReplica, gallery.ReasonSourceMissing, true},
		{outgoing.ErrMissing, gallery.ReasonSourceMissing, true}, {blobstore.ErrNotFound, gallery.ReasonSourceMissing, true},
		{diskformat.ErrEmpty, gallery.ReasonSourceInvalid, true}, {diskformat.ErrUnaligned, gallery.ReasonSourceInvalid, true},
		{diskformat.ErrFormat, gallery.ReasonSourceInvalid, true}, {diskformat.ErrTruncated, gallery.ReasonSourceInvalid, true},
		{diskformat.ErrInconsistent, gallery.ReasonSourceInvalid, true}, {diskformat.ErrExternal, gallery.ReasonSourceInvalid, true},
		{diskformat.ErrEncrypted, gallery.ReasonSourceInvalid, true}, {diskformat.ErrUnsupported, gallery.ReasonSourceInvalid, true},
		{diskformat.ErrTooLarge, gallery.ReasonSourceInvalid, true}, {image.ErrChecksum, gallery.ReasonSourceInvalid, true},
		{pgp.ErrSignature, gallery.ReasonSourceInvalid, true},
		{gallery.ErrKeyUnavailable, gallery.ReasonKeyUnavailable, true},
		{gallery.ErrLimit, gallery.ReasonSourceInvalid, true}, {gallery.ErrQuota, gallery.ReasonSourceInvalid, true},
		{gallery.ErrVerification, gallery.ReasonVerification, false},
		{outgoing.ErrNoRoom, gallery.ReasonStoreFull, false}, {image.ErrNoRoom, gallery.ReasonStoreFull, false},
		{blobstore.ErrUnavailable, gallery.ReasonUnreachable, false}, {gallery.ErrUnavailable, gallery.ReasonStoreUnavailable, false},
	} {
		if errors.Is(err, x.err) {
			return x.reason, x.final
		}
	}
	return gallery.ReasonUnreachable, false
}

// unsupported returns the error for a source that a fetcher cannot read.
func unsupported(what string) error { return fmt.Errorf("%w: %s", outgoing.ErrForbidden, what) }
