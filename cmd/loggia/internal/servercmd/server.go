// Package servercmd implements the commands that configure and run nodes: server, init, config and dev.
package servercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"runtime/debug"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/interrupt"
	"loggia/cmd/loggia/internal/journal"
	"loggia/cmd/loggia/internal/memlimit"
	"loggia/cmd/loggia/workflow/dev"
	"loggia/cmd/loggia/workflow/exit"
	"loggia/cmd/loggia/workflow/param"
	"loggia/cmd/loggia/workflow/setup"
	"loggia/internal/backoff"
	"loggia/internal/budget"
	"loggia/internal/clierr"
	"loggia/internal/digest"
	"loggia/node"
	"loggia/node/config"
)

func Server(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "server",
		Short: "Run a region node",
		Args:  cobra.NoArgs,
		Long: `Run the daemon of one region node until it is told to stop (SIGTERM). Options come from flags, then
from the environment (LOGGIA_SERVER_...), then from the file, then from defaults.

SIGHUP reloads the log level, host names, certificates and store credentials.`,
	}
	options := NodeFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		defer env.BecomeDaemon(cmd)()
		return serve(cmd.Context(), env.Version, options, env.UI.Err)
	}
	return cmd
}

// NodeFlags adds a node's flags to cmd. The returned function loads the configuration from the flags, the
// environment and the file.
func NodeFlags(cmd *cobra.Command) func() (config.Options, error) {
	var file string
	f := cmd.Flags()
	f.StringVar(&file, "config", param.Getenv("LOGGIA_SERVER_CONFIG", ""), "YAML configuration file (LOGGIA_SERVER_CONFIG)")
	for _, s := range config.Settings() {
		f.String(s.Flag, "", s.Help+" ("+s.Env()+")")
	}
	return func() (config.Options, error) {
		given := map[string]string{}
		f.Visit(func(fl *pflag.Flag) { given[fl.Name] = fl.Value.String() })
		o, warnings, err := config.LoadWithWarnings(file, os.LookupEnv, given)
		for _, warning := range warnings {
			fmt.Fprintln(cmd.ErrOrStderr(), "warning:", warning)
		}
		return o, err
	}
}

// serve runs a node until ctx ends or the node must stop.
func serve(ctx context.Context, version string, load func() (config.Options, error), out io.Writer) error {
	// By default, Go exits with code 2 after a panic, which the systemd unit treats as invalid configuration. With this
	// setting, a panic ends the process with SIGABRT instead.
	debug.SetTraceback("crash")
	hangup, stop := interrupt.Reloads() // a SIGHUP that arrives during startup is handled afterwards
	defer stop()

	o, err := load()
	if err != nil {
		return clierr.Usage(err)
	}

	memory := memoryBudget(o.Memory)
	debug.SetMemoryLimit(memory.Base)
	var level slog.LevelVar
	level.Set(logLevel(o.Log))
	log := journal.NewLogger(o.Log.Format, &level, out)

	n, err := node.Start(ctx, o, version, log)
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w; if the node was once run as root, give %s and the stores back with chown -R", err, o.Data)
	}
	if err != nil {
		return err
	}

	var aside sync.WaitGroup
	defer aside.Wait()
	watched, end := context.WithCancel(ctx)
	defer end()
	aside.Go(func() { adjustMemoryLimit(watched, n, memory, log) })
	aside.Go(func() { notifyWhenReady(watched, n, log) })
	log.Info("node started", "node", n.ID(), "region", o.Region, "address", o.Advertise, "sha256", digest.Kernel().Name)

	for {
		select {
		case <-hangup:
			reload(n, load, &level, log)
		case <-ctx.Done():
			log.Info("stopping: transferring leadership and releasing claims")
			notifySystemd("STOPPING=1", log)
			return exit.Shutdown(n.Stop())
		case err := <-n.Fatal():
			// The state on disk may differ from what the node has acknowledged, so exit without writing more.
			return fmt.Errorf("the node stopped after a fatal error: %w", err)
		}
	}
}

// reload reads the configuration again and applies what can change while the node runs.
func reload(n *node.Node, load func() (config.Options, error), level *slog.LevelVar, log *slog.Logger) {
	var needRestart []string
	o, err := load()
	if err == nil {
		needRestart, err = n.Reload(o)
	}
	if err != nil {
		log.Error("reload failed; the node keeps running", "error", err)
		return
	}
	level.Set(min(logLevel(o.Log), slog.LevelInfo)) // the outcome is logged at any level
	if len(needRestart) > 0 {
		log.Warn("some changed settings need a restart", "keys", needRestart)
	}
	log.Info("configuration reloaded", "log_level", o.Log.Level)
	level.Set(logLevel(o.Log))
}

func logLevel(o config.Log) slog.Level {
	var level slog.Level
	if err := level.UnmarshalText([]byte(o.Level)); err != nil {
		return slog.LevelInfo
	}
	return level
}

// readyTimeout limits how long systemd waits for a leader. A node without quorum still serves reads, so it must not
// fail to start.
const readyTimeout = 15 * time.Second

func notifyWhenReady(ctx context.Context, n *node.Node, log *slog.Logger) {
	if os.Getenv("NOTIFY_SOCKET") == "" {
		return
	}
	limited, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	err := dev.WaitReady(limited, n)
	if ctx.Err() != nil {
		return
	}
	if err != nil {
		log.Warn("started, but not ready yet", "reason", n.Ready())
	}
	notifySystemd("READY=1", log)
}

// notifySystemd sends a state as sd_notify(3) does. It does nothing outside a Type=notify unit.
func notifySystemd(state string, log *slog.Logger) {
	socket := os.Getenv("NOTIFY_SOCKET")
	if socket == "" {
		return
	}
	conn, err := net.Dial("unixgram", socket)
	if err == nil {
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(5 * time.Second))
		_, err = conn.Write([]byte(state))
	}
	if err != nil {
		log.Warn("cannot notify systemd", "state", state, "error", err)
	}
}

// The server measures its memory every memoryCheckInterval, and logs a change at most every memoryLogInterval.
const (
	memoryCheckInterval = 250 * time.Millisecond
	memoryLogInterval   = time.Minute
)

// memoryBudget returns the node's memory budget. Its base is memory.limit if that is set, otherwise GOMEMLIMIT, and
// otherwise the default limit, lowered to fit the cgroup.
func memoryBudget(m config.Memory) memlimit.Server {
	root := os.DirFS("/")
	s := memlimit.Server{Base: int64(m.Limit), Explicit: m.LimitGiven(), Cgroup: budget.OfCgroup(root)}
	if env := os.Getenv("GOMEMLIMIT"); !m.LimitGiven() && env != "" && env != "off" {
		s.Base = debug.SetMemoryLimit(-1)
		s.Explicit = true
	}
	if !s.Explicit {
		s.Base = memlimit.WithinCgroup(s.Base, s.Cgroup)
	}

	switch {
	case m.BuffersGiven(): // memory.buffers limits all buffers, so there are no spare ones
	case s.Explicit:
		s.Most = min(s.Base, s.Cgroup) - int64(max(0, m.ReadCache-config.Defaults().Memory.ReadCache))
	default:
		s.Most = budget.Default(root)
	}
	return s
}

// adjustMemoryLimit compares the memory that the node needs with its limit until ctx ends. While the node needs more,
// it accepts connections more slowly and gets no spare buffers. The Go runtime's soft limit is then raised toward that
// need, because running the garbage collector more often would free nothing.
func adjustMemoryLimit(ctx context.Context, n *node.Node, memory memlimit.Server, log *slog.Logger) {
	var logged time.Time
	spare := memory.Spare(n.HostCount())
	n.SetSpareMemory(spare)
	for wasShort := false; backoff.Sleep(ctx, memoryCheckInterval) == nil; {
		needs := memlimit.ServerNeeds()
		held := n.SetSpareMemory(spare)
		limit, want := memory.WithSpare(held).Limits(n.HostCount(), needs)
		if n.ServesCrowd() { // spare buffers then raise the limit only as far as necessary
			_, want = memory.Limits(n.HostCount(), needs)
		}
		short := needs > limit
		spare = memory.Spare(n.HostCount())
		if short {
			spare = 0
		}
		debug.SetMemoryLimit(want)
		n.SetMemoryShort(short)
		if short != wasShort && time.Since(logged) >= memoryLogInterval {
			wasShort = short
			logged = time.Now()
			log.Warn("effective memory limit changed to fit the cluster state and the open connections; see memory.limit",
				"enough", !short, "MiB", want>>20)
		}
	}
}

// checkConfig checks the options that were loaded from a file. Root can read every file, so when it runs as root on
// Linux, it repeats the check as the user that runs the node, which is the owner of the data directory.
func checkConfig(o config.Options, file string) error {
	if err := node.CheckConfig(o); err != nil {
		return err
	}
	return asOwnerOf(o.Data, func(user string) error {
		err := node.CheckConfig(o)
		if file == setup.SystemConfig { // any other file may be a draft, which the node does not have to read
			_, unreadable := os.ReadFile(file)
			err = errors.Join(unreadable, err)
		}
		if err != nil {
			return fmt.Errorf("%w\nthe node runs as %s, the owner of %s; let that user read the files, such as with chgrp and chmod 640",
				err, user, o.Data)
		}
		return nil
	})
}

// checkWritten checks that the service can use the file that loggia init has written.
func checkWritten(file string) error {
	if file != setup.SystemConfig {
		return nil
	}
	o, err := config.Load(file, func(string) (string, bool) { return "", false }, nil)
	if err != nil {
		return err
	}
	return checkConfig(o, file)
}
