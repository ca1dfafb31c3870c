package sdk

import (
	"context"
	"fmt"
	"maps"
	"slices"

	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/imagefile"
	"loggia/cmd/loggia/workflow/param"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/internal/clierr"
	"loggia/internal/progress"
	transfer "loggia/transfer/publish"
)

// PublishOptions describe a new version. Empty Regions and an empty EncryptionSet come from the image's defaults,
// or else from its newest release.
type PublishOptions struct {
	Regions           []string       // each is REGION[=COUNT[=CLASS]]
	DataDisks         map[int]string // the file for each LUN
	Checksum          string         // the file's SHA-256 or SHA-512, or the path of a list that has it
	EncryptionSet     string         // name or resource id
	Tags              map[string]string
	ExcludeFromLatest bool

	Location   string // the home region; by default, that of the connected node
	Priority   string // of the replication: high, normal or low
	NoDefaults bool   // take nothing from the image's defaults or its other versions

	// Definition has the attributes that the image definition must have. A missing definition is created with them.
	Definition Definition
	// FromDescriptor fails unless the file is an OVA that declares the OS or firmware for a missing definition.
	FromDescriptor bool

	Format string // the format that the files must have: raw, qcow2, vhd, vhdx, vmdk or vdi; by default, any
	Member string // the name of the disk in an archive that holds several
	AsIs   bool   // do not unpack the files, and accept them even if they do not look like complete disks
	Force  bool   // read files that a VM or another program has open for writing

	// Bases are the versions whose data is not sent again. Nil lets the node choose, and an empty list means none.
	Bases  []string
	Fresh  bool // start from scratch instead of resuming an interrupted upload
	SHA256 bool // also compute and store the SHA-256 of each raw disk, which is slower

	Progress func(PublishProgress) `json:"-" yaml:"-"`

	FailIfExists bool // fail with ErrConflict if the version exists, even with this content
}

// Definition holds the attributes of an image definition that cannot change. An empty one matches any existing
// definition. In a new one, it stands for what the image file needs, or else for the first value of its list.
type Definition struct {
	OSType           string // Linux or Windows
	OSState          string // Generalized or Specialized
	HyperVGeneration string // V2 (UEFI) or V1 (BIOS)
	Architecture     string // x64 or Arm64
}

// PublishStep is a pass over one file or disk.
type PublishStep string

const (
	// StepRead verifies or unpacks a file. A plain file without a Checksum has no such step.
	StepRead PublishStep = "read"
	// StepUpload reads a disk, and sends the data that the cluster lacks. A version that exists has no such step.
	StepUpload PublishStep = "upload"
)

// PublishProgress is the state of one step, in bytes.
type PublishProgress struct {
	Step  PublishStep
	File  string
	LUN   int // gallery.LUNOS for the OS disk
	Done  int64
	Total int64 // without holes; in StepRead, it may grow, and is 0 for a stream
	Sent  int64 // after deduplication and compression
}

// Publish uploads an image file as a version, and creates a missing gallery and definition. The file may have any format,
// archive and compression that loggia publish reads. Publish returns when the version is durable in one region; see Wait.
// A repeated call resumes the upload, or returns the version if it exists with this content.
func (c *Client) Publish(ctx context.Context, file, name string, o PublishOptions) (v1.Version, error) {
	v, err := c.publish(ctx, file, name, o)
	if err != nil {
		return v1.Version{}, explain(ctx, publishTerms, err)
	}
	return v, nil
}

func (c *Client) publish(ctx context.Context, file, name string, o PublishOptions) (v v1.Version, _ error) {
	log := c.log(publishTerms)
	publisher := publish.New(log, c.api)
	publisher.Words = publishTerms
	r, err := c.publishRequest(ctx, name, o)
	if err != nil {
		return v, err
	}
	attributes := publish.Attributes(o.Definition)
	if err := publisher.CheckAttributes(ctx, r.Version, attributes); err != nil {
		return v, err
	}

	if r.Sources, err = o.openSources(ctx, log, file); err != nil {
		return v, err
	}
	defer publish.CloseSources(r.Sources)
	if err := publisher.UseOSDisk(ctx, &r, o.AsIs, o.FromDescriptor, attributes); err != nil {
		return v, err
	}

	result, err := publisher.Observed(r.Sources, func(s publish.Source, p transfer.Progress) {
		o.report(PublishProgress{StepUpload, s.Path, s.LUN, p.AllocatedRead, p.Allocated, p.SentStored})
	}).Publish(ctx, r)
	if err != nil {
		return v, err
	}
	publish.ReportDurable(log, c.api, name, result)
	for _, warning := range result.Warnings {
		log.Warnf("%s", warning.Message)
	}
	if err := publisher.CheckAttributes(ctx, r.Version, attributes); err != nil { // a rival may have created it meanwhile
		return v, fmt.Errorf("%s is published, but: %w", name, err)
	}
	return result.Version, nil
}

func (c *Client) publishRequest(ctx context.Context, name string, o PublishOptions) (r publish.Request, _ error) {
	n, err := param.SplitName(name, 3)
	if err != nil {
		return r, err
	}
	r = publish.Request{
		Version: v1.Version{
			Gallery:           n[0],
			Image:             n[1],
			Name:              n[2],
			Location:          o.Location,
			Priority:          o.Priority,
			Tags:              o.Tags,
			ExcludeFromLatest: o.ExcludeFromLatest,
		},
		FailIfExists: o.FailIfExists,
		NoDefaults:   o.NoDefaults,
		Fresh:        o.Fresh,
		SHA256:       o.SHA256,
		ReadBack:     true,
	}
	if r.Version.TargetRegions, err = param.ParseRegions(o.Regions); err != nil {
		return r, err
	}
	if o.EncryptionSet != "" {
		set, err := c.settings.Scope.GetEncryptionSet(ctx, c.api, o.EncryptionSet)
		if err != nil {
			return r, err
		}
		r.Version.EncryptionSet = set.ID
	}
	r.Bases, err = publish.ResolveBases(ctx, c.api, o.Bases)
	return r, err
}

func (o PublishOptions) openSources(ctx context.Context, log progress.Log, file string) (_ []publish.Source, err error) {
	in := imagefile.Input{Format: o.Format, Member: o.Member, AsIs: o.AsIs, Force: o.Force}
	if o.Checksum != "" {
		if in.Checksum, err = imagefile.ParseChecksum(o.Checksum); err != nil {
			return nil, clierr.Usagef("PublishOptions.Checksum: %w", err)
		}
	}
	var dataDisks []publish.DataDisk
	for _, lun := range slices.Sorted(maps.Keys(o.DataDisks)) {
		dataDisks = append(dataDisks, publish.DataDisk{LUN: lun, Path: o.DataDisks[lun]})
	}
	return publish.OpenSources(ctx, log, file, in, dataDisks, func(lun int, path string, done, total int64) {
		o.report(PublishProgress{Step: StepRead, File: path, LUN: lun, Done: done, Total: total})
	})
}

func (o PublishOptions) report(p PublishProgress) {
	if o.Progress != nil {
		o.Progress(p)
	}
}
