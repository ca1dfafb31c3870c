package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/cmd/loggia/workflow/display"
	"loggia/cmd/loggia/workflow/userdir"
	"loggia/internal/backoff"
	"loggia/internal/chunkcache"
	"loggia/internal/digest"
	"loggia/internal/nbd"
	"loggia/node/config"
	"loggia/transfer/lazy"
)

const (
	minCacheSize  = 16 << 20
	maxSocketPath = 103 // the limit on macOS; Linux allows 107
	fillRetry     = 30 * time.Second
)

type nbdOptions struct {
	socket, disk string
	socketMode   fs.FileMode
	fill         bool
	timeout      time.Duration
	lazy         lazy.Options
	verify       verifyFlags
}

func (c pullCommands) nbdCommand() *cobra.Command {
	var o nbdOptions
	cmd := &cobra.Command{Use: "nbd GALLERY/IMAGE/VERSION", GroupID: groupImages, Args: cobra.ExactArgs(1),
		Short: "Serve a disk over NBD, so that a VM boots without a full download",
		Long: `Serve one disk read-only on a Unix socket until interrupted. Chunks are fetched when they are read,
verified, and kept in a cache that all versions share. The socket appears when the disk is ready.

VERSION may be latest or a channel, but an overlay works only with the version that it was created on.
Use the version number when you start the command again for an existing VM.`,
		Example: `  loggia nbd prod/debian/1.0.0 --socket /run/debian.sock --fill`}
	f := cmd.Flags()
	f.StringVar(&o.socket, "socket", "", "path of the Unix socket to create (required)")
	mode := f.String("socket-mode", "0600", "permissions of the socket; anyone who may write to it can read the disk")
	f.StringVar(&o.disk, "disk", "os", "os, or the LUN of a data disk")
	f.StringVar(&o.lazy.CacheDir, "cache", "", "cache directory (default: loggia/nbd in $XDG_CACHE_HOME or ~/.cache)")
	cacheSize := f.String("cache-size", "10GiB", "size limit of the cache, at least 16MiB")
	f.BoolVar(&o.fill, "fill", false, "fetch the whole disk in the background and keep it cached while this command runs")
	f.DurationVar(&o.timeout, "timeout", 10*time.Minute,
		"how long a fetch waits for a node or a new token before the VM gets an I/O error; 0 for no limit")
	o.verify.add(cmd)
	cmd.RunE = c.callWithName(3, func(cmd *cobra.Command, cl *client.Client, n []string) error {
		if err := o.resolve(*mode, *cacheSize); err != nil {
			return clierr.Usage(err)
		}
		if err := o.verify.load(); err != nil {
			return err
		}
		o.lazy.Log = newLogger("text", slog.LevelInfo, c.err)
		return c.serveNBD(cmd.Context(), cl, n, o)
	})
	return cmd
}

func (o *nbdOptions) resolve(modeText, sizeText string) error {
	mode, modeErr := strconv.ParseUint(modeText, 8, 9)
	limit, sizeErr := config.ParseBytes(sizeText)
	o.socketMode, o.lazy.CacheSize = fs.FileMode(mode), int64(limit)
	switch {
	case o.socket == "" || o.socket[0] == '@' || len(o.socket) > maxSocketPath:
		return fmt.Errorf("--socket %q: must be a file path of at most %d bytes", o.socket, maxSocketPath)
	case modeErr != nil:
		return fmt.Errorf("--socket-mode %q: must be octal permissions such as 0660", modeText)
	case sizeErr != nil || limit < minCacheSize:
		return fmt.Errorf("--cache-size %q: must be a size of at least 16MiB, such as 10GiB", sizeText)
	case o.timeout < 0:
		return fmt.Errorf("--timeout %s: must not be negative", o.timeout)
	case o.lazy.CacheDir == "":
		dir, err := userdir.Cache()
		if err != nil {
			return fmt.Errorf("--cache is required: %w", err)
		}
		o.lazy.CacheDir = filepath.Join(dir, "nbd")
	}
	return nil
}

func (c pullCommands) serveNBD(ctx context.Context, cl *client.Client, n []string, o nbdOptions) error {
	if err := removeStaleSocket(o.socket); err != nil {
		return clierr.Usagef("--socket %s: %w", o.socket, err)
	}
	v, err := o.verify.resolve(ctx, cl, n, "", c.err)
	if err != nil {
		return err
	}
	if err := checkUsable(v, c.err); err != nil {
		return err
	}
	d, err := findDisk(v, o.disk)
	if err != nil {
		return err
	}
	if o.lazy.Root, err = digest.Parse(d.Root); err != nil {
		return fmt.Errorf("root of the disk: %w", err)
	}
	log := o.lazy.Log
	disk, err := lazy.Open(ctx, newRetryingSource(cl, v, d, o.timeout, log), o.lazy)
	if err != nil {
		return err
	}
	defer disk.Close()
	if o.fill {
		pin, err := disk.Pin(ctx)
		if errors.Is(err, chunkcache.ErrFull) {
			return clierr.Usagef("--fill: %w; raise --cache-size", err)
		}
		if err != nil {
			return err
		}
		defer pin.Close()
	}
	listener, err := net.Listen("unix", o.socket)
	if err != nil {
		return clierr.Usagef("--socket: %w", err)
	}
	if err := os.Chmod(o.socket, o.socketMode); err != nil {
		return errors.Join(err, listener.Close())
	}
	log.Info("serving", "version", v.Gallery+"/"+v.Image+"/"+v.Name, "size", display.Size(d.Size), "socket", o.socket)
	var filling sync.WaitGroup
	filling.Go(func() { markUsed(ctx, cl.Disk(v.Gallery, v.Image, v.Name, d.LUN), log) })
	if o.fill {
		filling.Go(func() { fillCache(ctx, disk, log) })
	}
	nbd.Serve(ctx, listener, disk, log)
	filling.Wait()
	log.Info("stopped", "fetched_bytes", disk.Fetched())
	return nil
}

// removeStaleSocket removes the socket that a killed process left.
func removeStaleSocket(path string) error {
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case info.Mode()&fs.ModeSocket == 0:
		return errors.New("the file exists and is not a socket; choose another path")
	}
	conn, err := net.DialTimeout("unix", path, time.Second)
	if err == nil {
		conn.Close()
		return errors.New("another process is listening there; stop it or choose another path")
	}
	if runtime.GOOS != "windows" && !errors.Is(err, syscall.ECONNREFUSED) { // Windows has other error numbers
		return err
	}
	return os.Remove(path)
}

func fillCache(ctx context.Context, disk *lazy.Disk, log *slog.Logger) {
	for ctx.Err() == nil {
		switch err := disk.Fill(ctx); {
		case err == nil:
			log.Info("the disk is fully cached; the cluster is no longer needed", "fetched_bytes", disk.Fetched())
			return
		case ctx.Err() == nil:
			log.Error("cannot fill the cache", "error", err, "retry_in", fillRetry)
			_ = backoff.Sleep(ctx, fillRetry)
		}
	}
}
