package pullcmd

import (
	"cmp"
	"context"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/trust"
	"loggia/internal/clierr"
	"loggia/transfer/pull"
)

// Choices are the flags of loggia pull that a Go program can set.
type Choices struct {
	Disk, Format, Seed string
	VerifyKeys         []string
}

// Once pulls the version with the name n, without a command line. The format follows the extension by default.
func Once(ctx context.Context, ui *output.Printer, cl *client.Client, n []string, out string, c Choices) (v1.Version, error) {
	if out == "" {
		return v1.Version{}, clierr.Usagef("the name of the output file is empty")
	}
	target := Target{Disk: cmp.Or(c.Disk, "os"), Out: out, seed: c.Seed, deltas: pull.DeltasAuto, verify: trust.Options{KeyFiles: c.VerifyKeys}}
	target.Format.Format = cmp.Or(c.Format, "auto")
	if err := target.Format.Resolve(out, true, ui); err != nil {
		return v1.Version{}, err
	}
	if err := target.verify.Load(); err != nil {
		return v1.Version{}, err
	}
	v, err := target.verify.Resolve(ctx, cl, n, "", ui.Err)
	if err != nil {
		return v, err
	}
	return v, Download(ctx, ui, cl, v, target)
}
