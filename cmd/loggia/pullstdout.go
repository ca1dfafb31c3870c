package main

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/term"

	"loggia/transfer/pull"
)

// pullToStdout is pull.Run for "-o -". Other formats than raw and seeds need random access, so those
// pulls go through a temporary file.
func (c pullCommands) pullToStdout(ctx context.Context, src pull.Source, o pull.Options) (pull.Progress, error) {
	if f, ok := c.out.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		return pull.Progress{}, usageError{errors.New("--output -: standard output is a terminal; redirect it or name a file")}
	}
	o.TempDir = os.TempDir()
	if o.Seed == nil && o.Layout == nil && o.Repack == nil {
		return pull.Stream(ctx, src, c.out, o)
	}
	f, p, err := pullUnlinked(ctx, src, o)
	if err != nil {
		return p, err
	}
	defer f.Close()
	for err == nil && ctx.Err() == nil {
		_, err = io.CopyN(c.out, f, 4<<20)
	}
	if err == io.EOF {
		return p, nil
	}
	return p, errors.Join(err, ctx.Err())
}

// pullUnlinked returns a file without a name, so that a broken pipe leaves nothing behind.
func pullUnlinked(ctx context.Context, src pull.Source, o pull.Options) (*os.File, pull.Progress, error) {
	dir, err := os.MkdirTemp("", "loggia-pull-")
	if err != nil {
		return nil, pull.Progress{}, err
	}
	defer os.RemoveAll(dir)
	o.Out, o.NoSync = filepath.Join(dir, "disk"), true
	p, err := pull.Run(ctx, src, o)
	if err != nil {
		return nil, p, err
	}
	f, err := os.Open(o.Out)
	return f, p, err
}
