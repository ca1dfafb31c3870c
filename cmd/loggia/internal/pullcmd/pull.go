// Package pullcmd implements the commands that read disks: pull and verify.
package pullcmd

import (
	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/workflow/download"
	"loggia/cmd/loggia/workflow/imagefile"
	"loggia/internal/clierr"
	"loggia/internal/deltapolicy"
	"loggia/transfer/pull"
)

func Pull(env *cli.Env) *cobra.Command {
	var r download.Request
	var links, deltas string
	var asJSON bool
	var follow followFlags
	cmd := &cobra.Command{
		Use:   "pull GALLERY/IMAGE/VERSION",
		Short: "Download and verify a disk; VERSION may be latest or a channel",
		Args:  cobra.ExactArgs(1),
		Long: `Write a disk of a version to a sparse file, a block device or standard output, and verify every byte.
Data that --seed (an older image in any format) already holds is not downloaded. The default seed is the
existing output, which is only verified if it is already current. On XFS and btrfs, the output shares
its unchanged blocks with a seed on the same file system.
Run the same command again to resume an interrupted pull. A file or device that is in use is refused.
The extension of the output chooses its format.

Data comes directly from the region's object store if it is reachable over HTTPS, otherwise through the
node. A VMDK or compressed qcow2 is converted from a temporary raw file, so both need space.`,
	}
	f := cmd.Flags()
	f.StringVarP(&r.Out, "output", "o", "", "file or block device to write, or - for standard output (required)")
	f.StringVar(&r.Seed, "seed", "", "older local image to reuse data from (default: the existing output file)")
	f.StringVar(&links, "links", linksAuto, "read directly from the object store with presigned URLs: auto (if reachable), always or never")
	f.Lookup("links").NoOptDefVal = linksAlways
	f.StringVar(&deltas, "deltas", deltapolicy.Auto,
		"compress new data against similar data in the seed: auto (on slow links), always or never")
	f.BoolVar(&r.NoSync, "no-sync", false, "skip fsync; a power failure soon afterwards can silently corrupt the file")
	f.BoolVar(&asJSON, "json", false, "also print the summary on standard output, as one line of JSON")
	f.StringVar(&r.SeedInput.Member, "member", "", "name of the disk in a --seed archive that holds several")
	f.BoolVar(&r.SeedInput.AsIs, "as-is", false, "do not unpack --seed, and accept it even if it does not look like a complete disk")
	input.AddFormatFlags(cmd, env.UI, &r.Format)
	follow.add(cmd)
	input.AddTrustFlags(cmd, &r.Trust)
	f.StringVar(&env.Conn.Zone, "zone", "", "prefer replicas in this zone, if it has a healthy one (LOGGIA_ZONE)")
	f.StringVar(&r.Disk, "disk", "os", "disk to use: os, or the LUN of a data disk")
	f.StringVar(&r.Region, "region", "", "region in which to resolve latest or a channel (default: the connected node's region)")
	cmd.RunE = env.CallWithName(3, func(cmd *cobra.Command, cl *client.Client, n []string) (err error) {
		if r.Out == "" {
			return clierr.Usagef("--output is required: the file to write")
		}
		if asJSON && r.Out == imagefile.Stdio {
			return clierr.Usagef("--json cannot be used with --output -: both write to standard output")
		}
		direct, known := directModes[links]
		if !known {
			return clierr.Usagef("--links %q: must be auto, always or never", links)
		}
		if r.Deltas, err = parseDeltaMode(deltas, links, r.HasSeed() || follow.enabled); err != nil {
			return err
		}
		r.Name = n
		r.Direct = direct
		r.Stdout = env.UI.Out
		if err := r.Prepare(); err != nil {
			return err
		}
		if err := follow.check(cmd, n[2], r.Out); err != nil {
			return err
		}
		report := func(v v1.Version, p pull.Progress, err error) error {
			if err != nil || !asJSON {
				return err
			}
			return env.UI.PrintJSONLine(summary{
				Output:  r.Out,
				Version: v.Name,
				Data:    p.Total,
				Fetched: p.Fetched,
				Wire:    p.Received(),
				Reused:  p.Seeded,
				Shared:  p.Shared,
				Resumed: p.Resumed,
				Current: p.Current,
			})
		}
		if follow.enabled {
			defer env.BecomeDaemon(cmd)()
			return followVersion(cmd.Context(), env.UI, cl, r, follow, report)
		}
		return report(r.Pull(cmd.Context(), env.UI, cl))
	})
	return cmd
}

// The values of --links, which says when a pull reads directly from the object store.
const (
	linksAuto   = "auto"
	linksAlways = "always"
	linksNever  = "never"
)

var directModes = map[string]download.DirectMode{
	linksAuto: download.DirectIfReachable, linksAlways: download.DirectAlways, linksNever: download.DirectNever,
}

// parseDeltaMode checks --deltas. Deltas come through the node, so --links=always turns automatic ones off.
func parseDeltaMode(deltas, links string, seeded bool) (pull.DeltaMode, error) {
	switch {
	case !deltapolicy.Valid(deltas):
		return 0, clierr.Usagef("--deltas %q: must be auto, always or never", deltas)
	case deltas == deltapolicy.Always && !seeded:
		return 0, clierr.Usagef("--deltas=always needs --seed, --follow or an existing output: deltas are made against an older image")
	case deltas == deltapolicy.Always && links == linksAlways:
		return 0, clierr.Usagef("--deltas=always cannot be used with --links=always: deltas come through the node")
	case deltas == deltapolicy.Always:
		return pull.DeltasAlways, nil
	case deltas == deltapolicy.Auto && links != linksAlways:
		return pull.DeltasAuto, nil
	}
	return pull.DeltasNever, nil
}

// summary is the output of pull --json. The numbers are bytes, as in pull.Progress.
type summary struct {
	Output  string `json:"output"`
	Version string `json:"version"`
	Data    int64  `json:"data"`
	Fetched int64  `json:"fetched"`
	Wire    int64  `json:"wire"`
	Reused  int64  `json:"reused"`
	Shared  int64  `json:"shared"`
	Resumed int64  `json:"resumed"`
	Current bool   `json:"current"`
}
