// Package publish creates versions and snapshots from local disks, URLs and other versions.
package publish

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"loggia/agent/localimage"
	"loggia/api/client"
	"loggia/api/sample"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/budget"
	"loggia/internal/remedy"
	transfer "loggia/transfer/publish"
)

// Publisher writes to one cluster.
type Publisher struct {
	Client *client.Client
	// Budget is the resource budget that the process's transfers share. If it is nil, each upload assumes that it is
	// the only transfer.
	Budget *budget.Budget
	// Track is called before each disk is uploaded. name is "upload", or "publish" and the disk's LUN.
	Track func(name, path string) Tracker
	// Warn, if set, receives warnings, such as that the new version lacks something that the previous one has, or that
	// the upload cannot be resumed.
	Warn func(message string)
	// Words name the remedies in warnings. Nil stands for the command line.
	Words remedy.Words
	// Created, if set, is told of each gallery and definition that is created because it was missing.
	Created func(message string)
	// Note, if set, is told what a new version inherits.
	Note func(message string)
	// Waiting, if set, is called when a long wait for the cluster begins. Its result is called when the wait ends.
	Waiting func(what string) (done func())
}

// Request describes the version to create. No method changes it.
type Request struct {
	// Version has no disks. The cluster completes it from the image's defaults and its newest release, unless NoDefaults
	// is set. Then its home region defaults to the connected node's, and its targets to the home region.
	Version    v1.Version
	NoDefaults bool
	// FailIfExists refuses every repeat. A failed import can still be retried or replaced.
	FailIfExists bool
	// AllowLeft omits CheckNotLeft, for callers that restore versions and release none.
	AllowLeft bool
	// ForLatest says that the caller has turned Version.ExcludeFromLatest off explicitly.
	ForLatest bool
	// Definition is created if it is missing. The zero value stands for a generalized Linux V2 x64 image.
	Definition v1.Image
	// Validate, if set, can refuse the version once its regions are known, before anything is created.
	Validate func(v1.Version) error

	Sources []Source // in LUN order
	Bases   []string // GALLERY/IMAGE/VERSION to deduplicate against; nil lets the cluster choose
	Fresh   bool     // do not resume an interrupted upload
	SHA256  bool

	// ReadBack makes Publish wait for the cluster's read-back of reused data, and upload damaged disks again.
	ReadBack bool
}

// Source is one disk of a version.
type Source struct {
	LUN  int
	Path string
	Disk localimage.Disk
	Root string // if known, the manifest root that Disk must have

	// Listing, if set, knows chunks of Disk without reading it.
	Listing transfer.Listing
	// Sample, if set, is sent instead of one that is read from Disk. The cluster then adds its own choice to Request.Bases.
	Sample sample.Sample

	HostCaching string      // default: None
	Remote      *RemoteDisk // replaces Disk, only for Publish and Cure; Path is then only a label

	noResume bool // another process is uploading the same file to the same target
}

func (s Source) uploadName() string {
	if s.LUN >= 0 {
		return fmt.Sprint("publish ", s.LUN)
	}
	return "publish os"
}

// Result is a version that was created, or that existed and is readable.
type Result struct {
	v1.Version
	Existed bool
	Cured   bool // it existed, but was damaged or lost
	// ReadableIn lists the regions that can read the version if it already existed, and otherwise those that have received
	// its uploads. It is empty while the first region is still receiving the version.
	ReadableIn []string
	// InheritedRegions are the target regions that neither the request nor the image's defaults have named.
	InheritedRegions []string

	checksum string // that an import has requested; responses omit it
}

// Publish uploads the sources and creates the version. It does not wait for replication.
// If the version exists with the same content and settings, Publish returns it, so that a command can be repeated.
// Publish first makes sure that such a version is readable; see Cure.
func (p Publisher) Publish(ctx context.Context, r Request) (Result, error) {
	var release func()
	r.Sources, release = reserveUploads(r.Sources, nameOf(r.Version))
	defer release()
	from := &fromDisks{Publisher: p, request: r}
	result, err := p.ensure(ctx, r, from)
	if !result.Existed {
		result.ReadableIn = from.receivers
	}
	if err != nil || !r.ReadBack {
		return result, err
	}
	return p.verify(ctx, result, r)
}

// fromDisks is the origin of a version whose disks this process uploads.
type fromDisks struct {
	Publisher
	request   Request
	receivers []string // the regions that have received the uploads
}

func (o *fromDisks) create(ctx context.Context, pl plan) (v1.Version, error) {
	o.checkFirmware(ctx, o.request)
	v, err := o.uploadAndWrite(ctx, pl.version, pl.upload)
	if err == nil {
		o.forgetUploads(pl)
	}
	return v, err
}

func (o *fromDisks) repeat(ctx context.Context, pl plan) (Result, error) {
	if err := o.checkSameDisks(ctx, *pl.existing, o.request); err != nil {
		return Result{}, err
	}
	result, err := o.cureRepeated(ctx, pl, o.request)
	if err == nil {
		o.forgetUploads(pl)
	}
	return result, err
}

func (o *fromDisks) forgetUploads(pl plan) {
	for _, s := range o.request.Sources {
		forgetUpload(s, pl.upload.Target+pl.upload.EncryptionSet)
	}
}

// uploadAndWrite uploads the sources for the prepared version v, and writes it.
func (o *fromDisks) uploadAndWrite(ctx context.Context, v v1.Version, request v1.UploadRequest) (_ v1.Version, err error) {
	p, r := o.Publisher, o.request
	o.receivers = nil
	var uploads []string
	defer func() { p.discardIfRefused(ctx, err, uploads...) }()
	if v.App != nil {
		request.Kind = string(gallery.ContentBlob)
	}
	for _, s := range r.Sources {
		done, err := p.send(ctx, upload{name: s.uploadName(), source: s, request: request, fresh: r.Fresh, sha256: r.SHA256})
		uploads = append(uploads, done.ID)
		if err != nil {
			return v, err
		}
		if s.Root != "" && done.Root != s.Root {
			return v, &gallery.Error{
				Kind:     gallery.ErrInvalid,
				Op:       "publish",
				Resource: s.Path,
				Message:  fmt.Sprintf("its content has the digest %s instead of %s, so no version was created", done.Root, s.Root),
			}
		}
		if !slices.Contains(o.receivers, done.Region) {
			o.receivers = append(o.receivers, done.Region)
		}
		v.Disks = append(v.Disks, v1.Disk{LUN: s.LUN, Disk: done.Disk, HostCaching: s.HostCaching})
	}

	return p.Client.PutVersion(ctx, v, client.Precondition{OnlyNew: true})
}

// Snapshot uploads a disk and creates or replaces a snapshot of it in the resource group with the ARM id groupID.
func (p Publisher) Snapshot(ctx context.Context, s v1.Snapshot, groupID string, from Source, fresh bool) (v1.Snapshot, error) {
	connected, _, err := p.regions(ctx, "upload")
	if err != nil {
		return s, err
	}
	s.Location = cmp.Or(s.Location, p.Client.AwayFrom(), connected)
	id := groupID + "/providers/Microsoft.Compute/snapshots/" + s.Name
	reserved, release := reserveUploads([]Source{from}, id)
	defer release()
	from = reserved[0]
	request := v1.UploadRequest{Target: id, Location: otherThan(connected, s.Location)}
	done, err := p.send(ctx, upload{name: "upload", source: from, request: request, fresh: fresh})
	s.Disk = done.Disk
	if err == nil {
		s, err = p.Client.PutSnapshot(ctx, s, client.Precondition{})
	}
	if err != nil {
		p.discardIfRefused(ctx, err, done.ID)
		return s, err
	}
	forgetUpload(from, id)
	return s, nil
}
