package download

import (
	"context"
	"strings"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/trust"
	"loggia/internal/clierr"
	"loggia/internal/progress"
	"loggia/internal/remedy"
	"loggia/transfer/pull"
)

// Request is a pull of a version by its name.
type Request struct {
	Options
	Name   []string // gallery, image, and a version number, latest or a channel
	Region string   // in which latest or a channel is resolved; "" for the connected node's
	Trust  trust.Options
}

// Prepare checks the request and its output, settles the format and reads the keys. It must precede Pull.
func (r *Request) Prepare() error {
	if r.Out == "" {
		return clierr.Usagef("the name of the output file is empty")
	}
	if r.Seed == "" && !r.SeedInput.IsDefault() {
		return clierr.Usagef("%s and %s apply to %s, which is not set", remedy.Member, remedy.AsIs, remedy.Seed)
	}
	if err := r.Format.Resolve(r.Out, strings.HasPrefix(r.Name[1], "@")); err != nil {
		return err
	}
	return r.Trust.Load()
}

// Pull resolves the name, verifies the version's signature if there are keys, and pulls the disk.
func (r *Request) Pull(ctx context.Context, log progress.Log, cl *client.Client) (v1.Version, pull.Progress, error) {
	v, err := r.Trust.Resolve(ctx, cl, r.Name, r.Region, log.Display())
	if err != nil {
		return v, pull.Progress{}, err
	}
	done, err := Disk(ctx, log, cl, v, r.Options)
	return v, done, err
}
