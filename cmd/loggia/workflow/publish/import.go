package publish

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"loggia/agent/localimage"
	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/checksum"
	"loggia/internal/outgoing"
	"loggia/internal/remedy"
	"loggia/transfer/image"
)

// Import creates a version whose disks a node downloads. It does not wait for the download. It can be repeated as
// Publish can, and joins a running import of the same source.
func (p Publisher) Import(ctx context.Context, r Request, from v1.Import) (Result, error) {
	r.Version.Imports = []v1.Import{from}
	result, err := p.ensure(ctx, r, fromURL{Publisher: p, request: r, source: from})
	result.checksum = checksum.WithAlgorithm(from.Checksum)
	return result, err
}

// CheckNotReplaced fails if another job has created the version again, or has retried it with another checksum. Call it after the
// wait for an import: the import may have failed and been corrected before the wait saw it.
func (p Publisher) CheckNotReplaced(ctx context.Context, result Result) error {
	v := result.Version
	if len(v.Imports) == 0 {
		return nil
	}
	now, err := p.Client.Version(ctx, v.Gallery, v.Image, v.Name, "")
	asked, got := result.checksum, now.ImportedFile.Checksum
	if err == nil && (!now.Published.Equal(v.Published) || asked != "" && got != "" && !strings.EqualFold(asked, got)) {
		return conflict(v, "another job has replaced this import; repeat the command to compare the result with this source")
	}
	return err
}

// fromURL is the origin of an import.
type fromURL struct {
	Publisher
	request Request
	source  v1.Import
	stat    outgoing.Info // identifies the file of a repeat that has no checksum
}

func (o fromURL) create(ctx context.Context, pl plan) (v1.Version, error) {
	return o.Client.PutVersion(ctx, pl.version, client.Precondition{OnlyNew: true})
}

// retry restarts the failed import pl.existing in place, so that it keeps its settings, channels and role assignments.
// It returns false without an error if the request is a correction, which has to replace the version.
func (o fromURL) retry(ctx context.Context, pl plan) (_ v1.Version, retried bool, _ error) {
	have := *pl.existing
	if checkSettings(have, o.request.Version, "") != nil || requiresEncryption(pl.image) && !have.Encrypted {
		return have, false, nil
	}
	if o.request.liftsExclusion(have) {
		return have, false, nil
	}
	v, err := o.resend(ctx, have)
	// A caller who may only add versions is forbidden any change, so the cluster does not say that the source differs.
	if errors.Is(err, gallery.ErrImmutable) || errors.Is(err, gallery.ErrForbidden) {
		return have, false, nil
	}
	return v, err == nil, err
}

// join succeeds if the running import of have is the requested one.
func (o fromURL) join(ctx context.Context, have v1.Version) (v1.Version, error) {
	if err := checkSettings(have, o.request.Version, "is already being imported"); err != nil {
		return have, err
	}
	v, err := o.resend(ctx, have)
	if errors.Is(err, gallery.ErrLocked) {
		return v, fmt.Errorf("%s is already being imported, and its source cannot be compared (loggia wait follows it): %w",
			nameOf(have), err)
	}
	if errors.Is(err, gallery.ErrImmutable) || errors.Is(err, gallery.ErrConflict) {
		return v, unfinishedImport(have)
	}
	return v, err
}

// resend writes have with the requested source. Responses omit the URL, so only the cluster can compare it. It accepts
// only the version's own URL, and restarts the import if it has failed.
func (o fromURL) resend(ctx context.Context, have v1.Version) (v1.Version, error) {
	have.Imports = []v1.Import{o.source}
	return o.Client.PutVersion(ctx, have, client.Precondition{IfMatch: have.ETag})
}

func (o fromURL) repeat(ctx context.Context, pl plan) (Result, error) {
	have, r := *pl.existing, o.request
	if hasFailedImport(have) {
		return Result{}, unfinishedImport(have)
	}
	if len(have.Imports) > 0 {
		v, err := o.join(ctx, have)
		return Result{Version: v, Existed: true}, err
	}

	if o.source.Checksum == "" && o.source.Account == "" {
		o.stat = statURL(ctx, o.source.URI)
	}
	sameFile, err := o.compareChecksums(have)
	if err != nil {
		return Result{}, err
	}
	if err := checkSettings(have, r.Version, "already exists"); err != nil {
		return Result{}, err
	}
	lacking, err := DisksToCure(ctx, o.Client, have)
	if err != nil {
		return Result{}, err
	}
	if sameFile && len(lacking) == 0 {
		return o.cureRepeated(ctx, pl, r)
	}

	disks, err := o.downloadDisks(ctx, have)
	switch {
	case ctx.Err() != nil && err != nil:
		return Result{}, ctx.Err()
	case errors.Is(err, image.ErrChecksum):
		return Result{}, conflict(have, "already exists, and the source does not match %s (%v); "+
			"check the checksum and the URL", remedy.Checksum, err)
	case err != nil && sameFile:
		return Result{}, cannotCure(have, fmt.Sprintf("this machine cannot read the source (%v)", err))
	case err != nil:
		return Result{}, conflict(have, "already exists, and this machine cannot read the source to compare them (%v); "+
			"use a new version number. An import that had a %s can be repeated without a download", err, remedy.Checksum)
	}
	for n, disk := range disks {
		defer disk.Close()
		r.Sources = append(r.Sources, Source{LUN: gallery.LUNOS + n, Path: "the source", Disk: disk, noResume: true})
	}
	err = o.checkSameDisks(ctx, have, r)
	if err == nil || errors.Is(err, gallery.ErrConflict) { // the settings have passed, so a conflict is other content
		pl.existing = new(o.recordComparison(ctx, have, err == nil))
	}
	if err != nil {
		return Result{}, err
	}
	return o.cureRepeated(ctx, pl, r)
}

// compareChecksums reports whether have is known to come from the same file, and fails if it comes from another. The
// URL proves neither: its file can change, and a signed URL differs each time.
func (o fromURL) compareChecksums(have v1.Version) (same bool, _ error) {
	was, sum := have.ImportedFile, checksum.WithAlgorithm(o.source.Checksum)
	if sum == "" || len(sum) != len(was.Checksum) { // a missing checksum, or another algorithm
		return o.recallComparison(have)
	}
	if !strings.EqualFold(sum, was.Checksum) {
		return false, versionExists(have, "already exists, and was imported from a file with the checksum %s", was.Checksum)
	}
	if was.Member != o.source.Member || was.AsIs != o.source.AsIs {
		return o.recallComparison(have)
	}
	return true, nil
}

// downloadDisks reads the source on this machine, as a publish would read the file.
func (o fromURL) downloadDisks(ctx context.Context, have v1.Version) ([]localimage.Disk, error) {
	if o.source.Account != "" {
		return nil, errors.New("only nodes have the credentials of --account")
	}
	if o.Waiting != nil {
		defer o.Waiting(nameOf(have) + " already exists; downloading the source to compare them")()
	}
	body, err := download(ctx, o.source.URI)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return localimage.OpenStream(ctx, body, image.Options{
		Checksum: checksum.WithAlgorithm(o.source.Checksum),
		Member:   o.source.Member,
		AsIs:     o.source.AsIs,
		Budget:   o.Budget,
	})
}
