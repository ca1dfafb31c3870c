package main

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/term"

	"loggia/internal/hostfs"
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
	dir, err := os.MkdirTemp("", "loggia-pull-")
	if err != nil {
		return pull.Progress{}, err
	}
	defer os.RemoveAll(dir)
	f, p, err := pullUnlinked(ctx, src, o, dir)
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

// pullUnlinked pulls into dir and returns a file without a name, so that a broken pipe leaves nothing behind.
func pullUnlinked(ctx context.Context, src pull.Source, o pull.Options, dir string) (*os.File, pull.Progress, error) {
	o.Out, o.NoSync = filepath.Join(dir, "disk"), true
	p, err := pull.Run(ctx, src, o)
	if err != nil {
		return nil, p, err
	}
	f, err := hostfs.OpenFile(o.Out, os.O_RDONLY, 0)
	_ = os.RemoveAll(dir) // Windows may keep the directory until f is closed
	return f, p, err
}
