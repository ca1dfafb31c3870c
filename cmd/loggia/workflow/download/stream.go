package download

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"

	"loggia/cmd/loggia/workflow/imagefile"
	"loggia/internal/budget"
	"loggia/internal/clierr"
	"loggia/internal/hostfs"
	"loggia/internal/remedy"
	"loggia/internal/terminal"
	"loggia/transfer/pull"
)

// Run is pull.Run, except that the output "-" is stdout. Seeds and formats other than raw need random
// access, so such a pull reaches standard output through a temporary file.
func Run(ctx context.Context, stdout io.Writer, src pull.Source, o pull.Options) (pull.Progress, error) {
	o.Budget = budget.OfProcess()
	if o.Out != imagefile.Stdio {
		return pull.Run(ctx, src, o)
	}

	if terminal.IsTerminal(stdout) {
		return pull.Progress{}, clierr.Usagef("%s -: standard output is a terminal; redirect it or name a file",
			remedy.Output)
	}
	o.TempDir = os.TempDir()
	if o.Seed == nil && o.Layout == nil && o.Repack == nil {
		return pull.Stream(ctx, src, stdout, o)
	}

	dir, err := os.MkdirTemp("", "loggia-pull-")
	if err != nil {
		return pull.Progress{}, hostfs.TempDirError(err)
	}
	defer os.RemoveAll(dir)
	f, p, err := pullUnlinked(ctx, src, o, dir)
	if err != nil {
		return p, err
	}
	defer f.Close()

	for err == nil && ctx.Err() == nil {
		_, err = io.CopyN(stdout, f, 4<<20)
	}
	if err == io.EOF {
		return p, nil
	}
	return p, errors.Join(err, ctx.Err())
}

// pullUnlinked pulls into dir and returns a file without a name, so that a broken pipe leaves nothing behind.
func pullUnlinked(ctx context.Context, src pull.Source, o pull.Options, dir string) (*os.File, pull.Progress, error) {
	o.Out = filepath.Join(dir, "disk")
	o.NoSync = true
	p, err := pull.Run(ctx, src, o)
	if err != nil {
		return nil, p, err
	}
	f, err := hostfs.OpenFile(o.Out, os.O_RDONLY, 0)
	_ = os.RemoveAll(dir) // Windows may keep the directory until f is closed
	return f, p, err
}
