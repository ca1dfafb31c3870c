package sdk

import (
	"context"
	"fmt"

	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/publishcmd"
	"loggia/cmd/loggia/internal/pullcmd"
	"loggia/cmd/loggia/workflow/imagefile"
	"loggia/cmd/loggia/workflow/param"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/cmd/loggia/workflow/replication"
	"loggia/internal/clierr"
)

// PublishOptions describe a new version. The image's defaults apply to what they leave empty.
type PublishOptions struct {
	Regions           []string       // each is REGION[=COUNT[=CLASS]]
	DataDisks         map[int]string // the file for each LUN
	Checksum          string         // the file's SHA-256 or SHA-512, or the path of a list that has it
	EncryptionSet     string         // name or resource id
	Tags              map[string]string
	ExcludeFromLatest bool
}

// Publish uploads an image file as a version, and creates a missing gallery and definition. The file may have any format,
// archive and compression that loggia publish reads. Publish returns when the version is durable in one region; see Wait.
// A repeated call resumes the upload, or returns the version if it exists with this content.
func (c *Client) Publish(ctx context.Context, file, name string, o PublishOptions) (v1.Version, error) {
	v, err := c.newVersion(ctx, name, o)
	if err != nil {
		return v1.Version{}, err
	}
	var flags imagefile.Input
	if o.Checksum != "" {
		if flags.Checksum, err = imagefile.ParseChecksum(o.Checksum); err != nil {
			return v1.Version{}, clierr.Usagef("--checksum: %w", err)
		}
	}
	var dataDisks []string
	for lun, path := range o.DataDisks {
		dataDisks = append(dataDisks, fmt.Sprintf("%d=%s", lun, path))
	}
	sources, err := publishcmd.OpenSources(ctx, c.ui, file, flags, dataDisks)
	if err != nil {
		return v1.Version{}, err
	}
	defer publishcmd.CloseSources(sources)

	result, err := publishcmd.NewPublisher(c.ui, c.api).Publish(ctx, publish.Request{Version: v, Sources: sources})
	if err != nil {
		return v1.Version{}, err
	}
	publishcmd.ReportDurable(c.ui, c.api, name, result)
	return result.Version, nil
}

func (c *Client) newVersion(ctx context.Context, name string, o PublishOptions) (v v1.Version, err error) {
	n, err := param.SplitName(name, 3)
	if err != nil {
		return v, err
	}
	v = v1.Version{Gallery: n[0], Image: n[1], Name: n[2], Tags: o.Tags, ExcludeFromLatest: o.ExcludeFromLatest}
	if v.TargetRegions, err = param.ParseRegions(o.Regions); err != nil || o.EncryptionSet == "" {
		return v, err
	}
	set, err := c.settings.Scope.GetEncryptionSet(ctx, c.api, o.EncryptionSet)
	v.EncryptionSet = set.ID
	return v, err
}

// Wait returns when a version is complete in the given regions, or in all its regions if none is given. It fails with
// ErrReplication once a region has failed and the others are done. The cluster keeps retrying, also after ctx has ended.
func (c *Client) Wait(ctx context.Context, name string, regions ...string) error {
	n, err := param.SplitName(name, 3)
	if err != nil {
		return err
	}
	v, err := c.api.Version(ctx, n[0], n[1], n[2], "")
	if err != nil {
		return err
	}
	_, err = replication.Wait(ctx, c.api, v, replication.Goal{All: len(regions) == 0, Regions: regions}, replication.Options{Log: c.ui})
	return err
}

// PullOptions select a disk and say how it is written.
type PullOptions struct {
	Disk       string   // os, which is the default, or the LUN of a data disk
	Format     string   // raw, qcow2, vhd, vhd-dynamic, vhdx or vmdk; by default, the file's extension decides
	Seed       string   // an older image whose data is not downloaded again; it may be the output file
	VerifyKeys []string // PEM files with public keys, one of which must have signed the version
}

// Pull writes a disk to a file or a block device, verifies every byte, and returns the version that it got. The last part
// of name may also be latest or a channel. A repeated call resumes the download.
func (c *Client) Pull(ctx context.Context, name, file string, o PullOptions) (v1.Version, error) {
	n, err := param.SplitName(name, 3)
	if err != nil {
		return v1.Version{}, err
	}
	return pullcmd.Once(ctx, c.ui, c.api, n, file, pullcmd.Choices(o))
}
