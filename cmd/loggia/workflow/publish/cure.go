package publish

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/clierr"
)

const (
	// A publish that has uploaded damaged disks again waits for the repair, which reads them in full.
	cureTimeout       = 2 * time.Minute
	cureTimeoutPerGiB = time.Minute // of stored data
	cureInterval      = 250 * time.Millisecond
	// curePurpose gives an upload for a repair its own upload id, so that it does not resume the upload that created
	// the disk.
	curePurpose = "\ncure"
)

// diskHealth sums up the replicas of one disk of a version.
type diskHealth struct {
	complete, damaged, noSource bool
	stored                      int64 // bytes
}

func (h diskHealth) lacksData() bool { return h.damaged || h.noSource && !h.complete }

func (h diskHealth) healed() bool { return h.complete && !h.damaged }

// health returns the state of a version's disks, by LUN.
func health(ctx context.Context, cl *client.Client, v v1.Version) (map[int]diskHealth, error) {
	status, err := cl.VersionStatus(ctx, v.Gallery, v.Image, v.Name)
	disks := map[int]diskHealth{}
	for _, region := range status.Regions {
		for _, r := range region.Replicas {
			h := disks[r.LUN]
			h.complete = h.complete || r.State == string(gallery.ReplicaCompleted) || r.State == string(gallery.ReplicaRetiring)
			h.damaged = h.damaged || r.Reason == string(gallery.ReasonDamaged)
			h.noSource = h.noSource || r.Reason == string(gallery.ReasonNoSource)
			h.stored = max(h.stored, r.Total)
			disks[r.LUN] = h
		}
	}
	return disks, err
}

// LacksData reports whether Publish would upload disks of an existing version again.
func LacksData(ctx context.Context, cl *client.Client, v v1.Version) (bool, error) {
	disks, err := health(ctx, cl, v)
	return slices.ContainsFunc(v.Disks, func(d v1.Disk) bool { return disks[d.LUN].lacksData() }), err
}

// cure uploads the damaged disks of an existing version again, and waits until the cluster has repaired its replicas
// from the uploaded data. r.Sources must have the same content as v. cure changes nothing about the version, and
// discards the uploads after the repair.
func (p Publisher) cure(ctx context.Context, v v1.Version, r Request) (v1.Version, error) {
	disks, err := health(ctx, p.Client, v)
	sources := slices.DeleteFunc(slices.Clone(r.Sources), func(s Source) bool { return !disks[s.LUN].lacksData() })
	if err != nil || len(sources) == 0 {
		return v, err
	}
	name := v.Gallery + "/" + v.Image + "/" + v.Name
	if p.Warn != nil {
		p.Warn(name + " exists but is damaged; uploading its data again to repair it")
	}
	// There is no base, because it may share damage that nobody has found yet.
	request := v1.UploadRequest{Target: v.ID, EncryptionSet: v.EncryptionSet, Base: []string{}}
	if v.App != nil {
		request.Kind = string(gallery.ContentBlob)
	}
	var uploads []string
	timeout := cureTimeout
	for _, s := range sources {
		timeout += time.Duration(disks[s.LUN].stored>>30) * cureTimeoutPerGiB
		done, err := p.send(ctx, upload{name: s.uploadName(), source: s, request: request, fresh: r.Fresh, purpose: curePurpose})
		if done.ID != "" {
			uploads = append(uploads, done.ID)
		}
		if errors.Is(err, gallery.ErrPrecondition) {
			err = p.explainRefusal(ctx, v, s)
		}
		if err != nil {
			p.discardIfRefused(ctx, err, done.ID)
			return v, err
		}
	}
	if err := p.awaitRepair(ctx, v, sources, timeout); err != nil {
		return v, err
	}
	for _, id := range uploads {
		_ = p.Client.AbandonUpload(ctx, id) // otherwise it expires
	}
	for _, s := range sources {
		forgetUpload(s, request.Target+request.EncryptionSet+curePurpose)
	}
	return p.Client.Version(ctx, v.Gallery, v.Image, v.Name, "")
}

// explainRefusal returns the error to show when the cluster has refused the upload of a disk for a repair. It returns
// nil if the disk has been repaired in the meantime, so that the upload is not needed.
func (p Publisher) explainRefusal(ctx context.Context, v v1.Version, s Source) error {
	disks, err := health(ctx, p.Client, v)
	if err != nil || disks[s.LUN].healed() {
		return err
	}
	return &gallery.Error{Kind: gallery.ErrConflict, Op: "publish", Resource: v.Gallery + "/" + v.Image + "/" + v.Name,
		Message: "already exists and lacks data, but the cluster cannot repair it from this upload; " +
			"publish the image under another version number, or delete the version first"}
}

func (p Publisher) awaitRepair(ctx context.Context, v v1.Version, sources []Source, timeout time.Duration) error {
	for deadline := time.Now().Add(timeout); time.Now().Before(deadline); {
		disks, err := health(ctx, p.Client, v)
		if err != nil || !slices.ContainsFunc(sources, func(s Source) bool { return !disks[s.LUN].healed() }) {
			return err
		}
		if err := backoff.Sleep(ctx, cureInterval); err != nil {
			return err
		}
	}
	return fmt.Errorf("%w: the data is uploaded, but %s/%s/%s is still damaged after %v; the repair continues (see loggia status). "+
		"If it does not end, publish in a damaged region or under another version number",
		clierr.ErrSomeFailed, v.Gallery, v.Image, v.Name, timeout)
}
