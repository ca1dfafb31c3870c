// Package bootcmd implements the commands that boot a VM without a full download: nbd and boot-test.
package bootcmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/time/rate"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/journal"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/exit"
	"loggia/cmd/loggia/workflow/param"
	"loggia/cmd/loggia/workflow/trust"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/chunkcache"
	"loggia/internal/clierr"
	"loggia/internal/digest"
	"loggia/internal/nbd"
	"loggia/internal/printable"
	"loggia/transfer/chunk"
	"loggia/transfer/lazy"
	"loggia/transfer/manifest"
	"loggia/transfer/pull"
)

const (
	minCacheSize  = 16 << 20
	maxSocketPath = 103 // the limit on macOS; Linux allows 107
	fillRetry     = 30 * time.Second
)

type nbdOptions struct {
	socket, disk string
	socketMode   fs.FileMode
	fill, record bool
	noPrefetch   bool
	ephemeral    bool
	timeout      time.Duration
	lazy         lazy.Options
	verify       trust.Options
}

func NBD(env *cli.Env) *cobra.Command {
	var o nbdOptions
	cmd := &cobra.Command{
		Use:     "nbd GALLERY/IMAGE/VERSION",
		GroupID: cli.GroupImages,
		Args:    cobra.ExactArgs(1),
		Short:   "Serve a disk over NBD, so that a VM boots without a full download",
		Long: `Serve one disk read-only on a Unix socket until interrupted. Chunks are fetched when they are read,
verified, and kept in a cache that all versions share. The socket appears when the disk is ready.

An overlay works only with the version that it was created on, so VERSION must be a number. With
--ephemeral, it may be latest or a channel. Retention spares the version while it is served.

With --record, boot a VM and then interrupt the command. It saves the order of the reads as the
version's boot hint, which other hosts prefetch.`,
		Example: `  loggia nbd prod/debian/1.0.0 --socket /run/debian.sock --fill`,
	}
	f := cmd.Flags()
	f.StringVar(&o.socket, "socket", "", "path of the Unix socket to create (required)")
	mode := f.String("socket-mode", "0600", "permissions of the socket; anyone who may write to it can read the disk")
	f.StringVar(&o.disk, "disk", "os", "os, or the LUN of a data disk")
	var cacheSize string
	addCacheFlags(cmd, &o.lazy.CacheDir, &cacheSize)
	f.BoolVar(&o.fill, "fill", false, "fetch the whole disk in the background and keep it cached while this command runs")
	f.BoolVar(&o.record, "record", false, "save the order of reads as the boot hint on exit; needs the right to write the version")
	f.BoolVar(&o.ephemeral, "ephemeral", false, "no overlay outlives this command, so VERSION may be latest or a channel")
	f.BoolVar(&o.noPrefetch, "no-prefetch", false, "ignore the version's boot hint")
	f.DurationVar(&o.timeout, "timeout", 10*time.Minute,
		"how long a fetch waits for a node or a new token before the VM gets an I/O error; 0 for no limit")
	input.AddTrustFlags(cmd, &o.verify)
	cmd.RunE = env.CallWithName(3, func(cmd *cobra.Command, cl *client.Client, n []string) error {
		if err := o.resolve(*mode, cacheSize); err != nil {
			return clierr.Usage(err)
		}
		if err := o.checkFixedVersion(n); err != nil {
			return err
		}
		if err := o.verify.Load(); err != nil {
			return err
		}
		defer env.BecomeDaemon(cmd)()
		o.lazy.Log = journal.NewLogger("text", slog.LevelInfo, env.UI.Err)
		return serveNBD(cmd.Context(), env.UI, cl, n, o)
	})
	return cmd
}

func (o *nbdOptions) resolve(modeText, sizeText string) error {
	mode, modeErr := strconv.ParseUint(modeText, 8, 9)
	o.socketMode = fs.FileMode(mode)
	switch {
	case o.socket == "" || o.socket[0] == '@' || len(o.socket) > maxSocketPath:
		return fmt.Errorf("--socket %q: must be a file path of at most %d bytes", o.socket, maxSocketPath)
	case modeErr != nil:
		return fmt.Errorf("--socket-mode %q: must be octal permissions such as 0660", modeText)
	case o.timeout < 0:
		return fmt.Errorf("--timeout %s: must not be negative", o.timeout)
	}
	return parseCacheSize(&o.lazy, sizeText)
}

// checkFixedVersion refuses a name that can give another disk at the next start, unless no overlay lasts until then.
func (o *nbdOptions) checkFixedVersion(n []string) error {
	selector, err := gallery.ParseSelector(n[2])
	if err != nil || selector.Number != nil || o.ephemeral {
		return err
	}
	image := n[0] + "/" + n[1]
	history := "loggia channel history " + image + "/" + n[2]
	if selector.Channel == "" {
		history = "loggia version list " + image + " (or loggia channel history for a channel)"
	}
	return clierr.Usagef("%s/%s can move, which would put another disk under a VM's overlay at the next start; name a version number. "+
		"An existing overlay needs the version on which it was created: see %s. If no overlay outlives this command, add --ephemeral",
		image, n[2], history)
}

func serveNBD(ctx context.Context, ui *output.Printer, cl *client.Client, n []string, o nbdOptions) error {
	if err := removeStaleSocket(o.socket); err != nil {
		return clierr.Usagef("--socket %s: %w", o.socket, err)
	}

	v, err := o.verify.Resolve(ctx, cl, n, "", ui.Err)
	if err != nil {
		return err
	}
	if err := trust.CheckUsable(v, ui.Err); err != nil {
		return err
	}
	d, err := param.FindDisk(v, o.disk)
	if err != nil {
		return err
	}
	if o.lazy.Root, err = digest.Parse(d.Root); err != nil {
		return fmt.Errorf("root of the disk: %w", err)
	}

	log := o.lazy.Log
	hint := bootHint{client: cl, version: v, disk: d, log: log}
	if o.record {
		if err := hint.checkWritable(ctx); err != nil {
			return err
		}
	}
	loaded := make(chan []byte, 1)
	if o.noPrefetch {
		close(loaded)
	} else {
		go func() { loaded <- hint.load(ctx) }() // while the manifest arrives
	}

	removeCache, err := chooseCacheDir(&o.lazy, ui.Warn)
	if err != nil {
		return err
	}
	defer removeCache()
	disk, err := lazy.Open(ctx, newRetryingSource(cl, v, d, o.timeout, log), o.lazy)
	if err != nil {
		return err
	}
	defer disk.Close()

	if o.record {
		disk.Record()
	}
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

	marker := &useMarker{disk: cl.Disk(v.Gallery, v.Image, v.Name, d.LUN), log: log}
	marker.mark(ctx) // before a VM can depend on the version

	listener, err := net.Listen("unix", o.socket)
	if err != nil {
		return clierr.Usagef("--socket: %w", err)
	}
	if err := os.Chmod(o.socket, o.socketMode); err != nil {
		return errors.Join(err, listener.Close())
	}
	log.Info("serving", "version", v.Gallery+"/"+v.Image+"/"+v.Name, "size", printable.Size(d.Size), "socket", o.socket)

	var filling sync.WaitGroup
	filling.Go(func() { marker.repeat(ctx) })
	filling.Go(func() {
		if order := <-loaded; order != nil {
			hint.prefetch(ctx, disk, order)
		}
		if o.fill {
			fillCache(ctx, disk, log)
		}
		fillManifest(ctx, disk, log)
	})

	nbd.Serve(ctx, listener, disk, log)
	filling.Wait()

	missed, waited := disk.Misses()
	log.Info("stopped", "fetched_bytes", disk.Fetched(), "missed_reads", missed, "waited", waited.Round(time.Millisecond))
	if o.record {
		return exit.Shutdown(hint.save(ctx, disk))
	}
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

// fillManifest retries until the cluster refuses the version.
func fillManifest(ctx context.Context, disk *lazy.Disk, log *slog.Logger) {
	for {
		err := disk.FillManifest(ctx)
		if err == nil || ctx.Err() != nil {
			return
		}
		log.Warn("cannot fetch the rest of the manifest; some cached data may need the cluster", "error", err)
		if !errors.Is(err, errNoData) || backoff.Sleep(ctx, fillRetry) != nil {
			return
		}
	}
}

var errNoData = errors.New("no data from the cluster")

// retryingSource is a lazy.Source that retries fetches during an outage, or until an expired token
// is replaced. A guest recovers from a stall, but rarely from an I/O error.
type retryingSource struct {
	*client.Disk
	client  *client.Client
	version v1.Version
	disk    v1.Disk
	timeout time.Duration
	log     *slog.Logger
	warning rate.Sometimes
}

func newRetryingSource(cl *client.Client, v v1.Version, d v1.Disk, timeout time.Duration, log *slog.Logger) lazy.Source {
	return &retryingSource{
		Disk:    cl.Disk(v.Gallery, v.Image, v.Name, d.LUN),
		client:  cl,
		version: v,
		disk:    d,
		timeout: timeout,
		log:     log,
		warning: rate.Sometimes{Interval: 30 * time.Second},
	}
}

// Fetch implements pull.Source.
func (s *retryingSource) Fetch(ctx context.Context, want []pull.Want, checked bool, fn func([]byte, []chunk.Ref) error) error {
	return s.retry(ctx, func(ctx context.Context) error { return s.Disk.Fetch(ctx, want, checked, fn) })
}

// Leaves implements lazy.Source.
func (s *retryingSource) Leaves(ctx context.Context, spans []int64, read func(pull.NodeReader) error) error {
	return s.retry(ctx, func(ctx context.Context) error { return s.Disk.Leaves(ctx, spans, read) })
}

func (s *retryingSource) retry(ctx context.Context, fetch func(context.Context) error) error {
	if s.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.timeout)
		defer cancel()
	}
	for {
		err := fetch(ctx)
		is := func(kinds ...error) bool {
			return slices.ContainsFunc(kinds, func(kind error) bool { return errors.Is(err, kind) })
		}
		switch {
		case err == nil:
			return nil
		// A starting node also reports "not found". A version that was published again has other leaves.
		case is(gallery.ErrNotFound, gallery.ErrInvalid, manifest.ErrDamaged) && s.deleted(ctx):
			return fmt.Errorf("version %s was deleted or is no longer shared, and this part is not cached", s.version.Name)
		case is(gallery.ErrInvalid, gallery.ErrForbidden, gallery.ErrNotAllowed, gallery.ErrVerification, pull.ErrVerification):
			return err
		case ctx.Err() == nil:
			s.warning.Do(func() { s.log.Warn("fetch failed; retrying", "error", err) })
		}
		if backoff.Sleep(ctx, time.Second) != nil {
			return fmt.Errorf("%w within --timeout %s: %w", errNoData, s.timeout, err)
		}
	}
}

func (s *retryingSource) deleted(ctx context.Context) bool {
	v, err := s.client.Version(ctx, s.version.Gallery, s.version.Image, s.version.Name, "")
	if err != nil {
		return errors.Is(err, gallery.ErrNotFound)
	}
	d, err := param.FindDisk(v, param.DiskName(s.disk.LUN))
	return err != nil || d.Root != s.disk.Root
}
