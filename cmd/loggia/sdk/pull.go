package sdk

import (
	"cmp"
	"context"
	"io/fs"
	"os"

	"loggia/api/signing"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/download"
	"loggia/cmd/loggia/workflow/imagefile"
	"loggia/cmd/loggia/workflow/param"
	"loggia/cmd/loggia/workflow/trust"
	"loggia/transfer/pull"
)

// PullOptions select a disk and say how it is written.
type PullOptions struct {
	Disk       string   // os, which is the default, or the LUN of a data disk
	Format     string   // raw, qcow2, vhd, vhd-dynamic, vhdx or vmdk; by default, the file's extension decides
	Seed       string   // an older image whose data is not downloaded again; by default, the existing output file
	VerifyKeys []string // PEM files with public keys, one of which must have signed the version

	SignedAs string // with VerifyKeys: the GALLERY/IMAGE that was signed, if the version was copied from there
	Region   string // in which latest or a channel is resolved; by default, that of the connected node

	Compress bool // compress the clusters of a qcow2
	RoundUp  bool // pad a VHD with zeros to a whole number of MiB, as Azure requires
	Force    bool // overwrite a file or device that a VM or another program is using, or create a regular file in /dev
	NoSync   bool // skip fsync; a power failure soon afterwards can silently corrupt the file

	// Mode is the mode of the file. By default, only the owner has access to an encrypted version.
	Mode fs.FileMode

	SeedMember string // the name of the disk in a Seed archive that holds several
	SeedAsIs   bool   // do not unpack Seed, and accept it even if it does not look like a complete disk

	Progress func(PullProgress) `json:"-" yaml:"-"`
}

// PullProgress is the state of a pull, in bytes.
type PullProgress struct {
	Done    int64 // the sum of Fetched, Reused and Resumed
	Total   int64 // of the disk, without holes
	Fetched int64
	Reused  int64 // taken from the seed, or from another part of the disk
	Resumed int64 // kept from an interrupted pull
	Wire    int64 // what Fetched took on the network
}

// Pull writes a disk to a file or a block device, verifies every byte, and returns the version that it got. The last part
// of name may also be latest or a channel. The file "-" is standard output. A repeated call resumes the download.
func (c *Client) Pull(ctx context.Context, name, file string, o PullOptions) (v v1.Version, err error) {
	defer func() { err = explain(ctx, pullTerms, err) }()
	r := download.Request{
		Options: download.Options{
			Disk:   cmp.Or(o.Disk, "os"),
			Out:    file,
			Stdout: os.Stdout,
			Format: imagefile.Output{
				Format:   cmp.Or(o.Format, "auto"),
				Compress: o.Compress,
				RoundUp:  o.RoundUp,
				Force:    o.Force,
				Mode:     o.Mode,
			},
			NoSync:    o.NoSync,
			Seed:      o.Seed,
			SeedInput: imagefile.Input{Member: o.SeedMember, AsIs: o.SeedAsIs},
			Deltas:    pull.DeltasAuto,
		},
		Region: o.Region,
		Trust:  trust.Options{KeyFiles: o.VerifyKeys, Policy: signing.Policy{SignedAs: o.SignedAs}},
	}
	if o.Progress != nil {
		r.Progress = func(p pull.Progress) {
			o.Progress(PullProgress{p.Done(), p.Total, p.Fetched, p.Seeded, p.Resumed, p.Wire})
		}
	}
	if r.Name, err = param.SplitName(name, 3); err != nil {
		return v, err
	}
	log := c.log(pullTerms)
	if err := r.Prepare(); err != nil {
		return v, err
	}
	v, _, err = r.Pull(ctx, log, c.api)
	return v, err
}
