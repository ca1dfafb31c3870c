package publish

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/clierr"
)

const (
	// After its uploads, Cure waits for the repair or replication that follows. That reads the disks in full, so the
	// timeout grows with their size.
	cureTimeout       = 2 * time.Minute
	cureTimeoutPerGiB = time.Minute // of stored data
	cureInterval      = 250 * time.Millisecond
	// curePurpose gives an upload for a repair its own upload id, so that it does not resume the upload that created
	// the disk.
	curePurpose = "\ncure"
)

// Cure makes sure that the existing version v is readable, or fails. Every command calls it before it reports that a
// version exists.
//
// Cure uploads the disks that are damaged or lost from r.Sources, waits until the cluster can read them, and discards
// the uploads. It opens no other source. If all regions of v were removed, v gets those of r.Version. Nothing else
// about v changes. Cure relies on what the cluster knows, so it does not find damage that no read or scrub has found.
func (p Publisher) Cure(ctx context.Context, v v1.Version, r Request) (_ Result, err error) {
	result := Result{Version: v, Existed: true, Cured: len(v.TargetRegions) == 0}
	if result.Cured {
		if v, err = p.addRegions(ctx, v, r.Version.TargetRegions); err != nil {
			return result, err
		}
	}
	disks, err := readHealth(ctx, p.Client, v)
	if err != nil {
		return result, err
	}
	if err := disks.checkNotBlocked(v); err != nil {
		return result, err
	}

	lacking := slices.DeleteFunc(slices.Clone(v.Disks), func(d v1.Disk) bool { return !disks[d.LUN].lacksData() })
	if len(lacking) > 0 || result.Cured {
		if disks, err = p.supply(ctx, v, r, lacking, disks); err != nil {
			return result, err
		}
		result.Cured = true
		result.Version, err = p.Client.Version(ctx, v.Gallery, v.Image, v.Name, "")
	}
	result.ReadableIn = disks.readableIn(v)
	return result, err
}

// addRegions gives target regions to a version that has none. That is an ordinary update, which a lock or a quota can refuse.
func (p Publisher) addRegions(ctx context.Context, v v1.Version, regions []v1.TargetRegion) (v1.Version, error) {
	current, err := p.Client.Version(ctx, v.Gallery, v.Image, v.Name, "")
	if err != nil || len(current.TargetRegions) > 0 {
		return current, err
	}
	current, err = p.Client.PatchVersion(ctx, v.Gallery, v.Image, v.Name, v1.VersionPatch{TargetRegions: &regions},
		client.Precondition{IfMatch: current.ETag})
	if err != nil {
		return v, fmt.Errorf("%s exists, but its regions were removed, and it cannot get new ones: %w", nameOf(v), err)
	}

	var names []string
	for _, t := range current.TargetRegions {
		names = append(names, t.Name)
	}
	p.warn(fmt.Sprintf("the regions of %s were removed; it now targets %s", nameOf(v), strings.Join(names, ", ")))
	return current, nil
}

// supply uploads the damaged or lost disks of v, which lacking lists. It waits until all disks of v are readable, and
// returns their health.
func (p Publisher) supply(ctx context.Context, v v1.Version, r Request, lacking []v1.Disk, before versionHealth) (versionHealth, error) {
	if len(lacking) > 0 {
		p.warn(nameOf(v) + " exists but is damaged or lost; uploading its data again to repair it")
	}
	var uploads []string
	for _, d := range lacking {
		id, err := p.uploadAgain(ctx, v, d, r, before[d.LUN].lost())
		if err != nil {
			p.discardIfRefused(ctx, err, id)
			return nil, err
		}
		if id != "" {
			uploads = append(uploads, id)
		}
	}

	after, err := p.awaitHealed(ctx, v)
	if err != nil {
		return nil, err // the uploads stay, because the repair still reads from them
	}

	for _, id := range uploads {
		_ = p.Client.AbandonUpload(ctx, id) // otherwise it expires
	}
	for _, s := range r.Sources {
		forgetUpload(s, v.ID+v.EncryptionSet+curePurpose)
	}
	return after, nil
}

// uploadAgain uploads one disk of v from its source. It returns the id of the upload, if it has opened one.
func (p Publisher) uploadAgain(ctx context.Context, v v1.Version, d v1.Disk, r Request, lost bool) (id string, _ error) {
	i := slices.IndexFunc(r.Sources, func(s Source) bool { return s.LUN == d.LUN })
	if len(r.Sources) == 0 {
		return "", cannotCure(v, "a copy cannot repair it, unlike a publish of the same content")
	}
	if i < 0 {
		return "", cannotCure(v, fmt.Sprintf("the source has no disk at LUN %d", d.LUN))
	}
	source := r.Sources[i]
	request := v1.UploadRequest{
		Target:        v.ID,
		EncryptionSet: v.EncryptionSet,
		Size:          d.Size,
		Base:          []string{}, // a base may share damage that nobody has found yet
	}
	if v.App != nil {
		request.Kind = string(gallery.ContentBlob)
	}

	done, err := p.send(ctx, upload{name: source.uploadName(), source: source, request: request, fresh: r.Fresh, purpose: curePurpose})
	if errors.Is(err, gallery.ErrPrecondition) {
		return "", p.explainRefusal(ctx, v, d)
	}
	if err != nil {
		return done.ID, err
	}

	// The cluster gives a lost disk its replica only at the moment when the upload completes. The upload's id is
	// therefore forgotten, so that a repeated command starts a new upload instead of finding the completed one.
	if lost || done.Root != d.Root {
		forgetUpload(source, v.ID+v.EncryptionSet+curePurpose)
	}
	if done.Root != d.Root {
		_ = p.Client.AbandonUpload(ctx, done.ID) // otherwise it expires
		return "", cannotCure(v, source.Path+" has other content")
	}
	return done.ID, nil
}

// explainRefusal returns the error to show when the cluster has refused the upload of a disk for a repair. It returns
// nil if the disk has got its data in the meantime, so that the upload is not needed.
func (p Publisher) explainRefusal(ctx context.Context, v v1.Version, d v1.Disk) error {
	disks, err := readHealth(ctx, p.Client, v)
	if err != nil || !disks[d.LUN].lacksData() {
		return err
	}
	return cannotCure(v, "the cluster cannot repair it from this upload")
}

func cannotCure(v v1.Version, why string) error {
	return &gallery.Error{
		Kind:     gallery.ErrConflict,
		Op:       "publish",
		Resource: nameOf(v),
		Message: "already exists and lacks data, but " + why +
			"; publish the image under another version number, or delete the version first",
	}
}

// awaitHealed waits until each disk of v has a readable replica and no damaged one.
func (p Publisher) awaitHealed(ctx context.Context, v v1.Version) (versionHealth, error) {
	if p.Waiting != nil {
		done := p.Waiting("waiting for the repair of " + nameOf(v))
		defer done()
	}
	for started := time.Now(); ; {
		disks, err := readHealth(ctx, p.Client, v)
		if err != nil {
			return nil, err
		}
		healed := true
		timeout := cureTimeout
		for _, d := range disks {
			healed = healed && d.healed()
			timeout += time.Duration(d.stored>>30) * cureTimeoutPerGiB
		}
		if healed {
			return disks, nil
		}

		if time.Since(started) > timeout {
			return nil, fmt.Errorf("%w: the data is uploaded, but %s is not repaired after %v; the repair continues (see loggia status). "+
				"If it does not end, publish in a damaged region or under another version number", clierr.ErrSomeFailed, nameOf(v), timeout)
		}
		if err := backoff.Sleep(ctx, cureInterval); err != nil {
			return nil, err
		}
	}
}

func (p Publisher) warn(message string) {
	if p.Warn != nil {
		p.Warn(message)
	}
}

// warnf is warn for a message with remedies or errors among its arguments.
func (p Publisher) warnf(format string, args ...any) { p.warn(p.Words.Sprintf(format, args...)) }
