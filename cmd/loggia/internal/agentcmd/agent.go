// Package agentcmd implements loggia agent: its configuration file, its drivers and its downloads.
package agentcmd

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"time"

	"github.com/spf13/cobra"

	"loggia/agent"
	"loggia/agent/follow"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/interrupt"
	"loggia/cmd/loggia/internal/journal"
	"loggia/internal/clierr"
	"loggia/internal/progress"
	"loggia/internal/terminal"
)

// connectionFlags are the global flags that the agent's file and a join token replace.
var connectionFlags = []string{"address", "cacert", "token", "context", "subscription", "resource-group"}

func Agent(env *cli.Env) *cobra.Command {
	var path string
	var once bool
	cmd := &cobra.Command{
		Use:     "agent",
		Short:   "Keep this host's images at the versions of their channels",
		Args:    cobra.NoArgs,
		GroupID: cli.GroupImages,
		Long: `Download, verify and install the versions that channels name, switch to them, withdraw revoked ones, and
report to the cluster. The agent makes only outbound HTTPS requests, and honors HTTPS_PROXY.

Its file replaces the connection flags. loggia agent join writes it. Or append to the output of loggia host add:

  state: /var/lib/loggia-agent
  images:
    - follow: golden/debian/stable
      keep: 2
      directory: {path: /srv/images, format: raw}

golden/*/stable follows every image that has the channel. window: "01:00-05:00" delays downloads until that time.
The drivers are ` + driverNames() + `. SIGHUP reloads the file.`,
		Example: "  loggia agent --config /etc/loggia/agent.yaml\n  loggia agent --config host.yaml --once",
	}
	cmd.Flags().StringVar(&path, "config", defaultConfig, "the agent's configuration file")
	cmd.Flags().BoolVar(&once, "once", false,
		"make one attempt at each image, report, and exit; the exit code is not 0 if one failed or waits")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		var board *progress.Board
		defer env.BecomeDaemon(cmd)()
		logOutput := env.UI.Err
		if terminal.IsTerminal(logOutput) {
			board = progress.NewTransient(logOutput)
			defer board.Close()
			logOutput = board
		}
		if once && board != nil { // drivers and checks report no progress
			board.Set(progress.Bar{Name: "updating", Since: time.Now()})
		}
		log := journal.NewLogger("text", slog.LevelInfo, logOutput)
		for _, flag := range append(connectionFlags, "token-file") {
			if cmd.Flags().Changed(flag) {
				log.Warn("--"+flag+" is ignored, since the agent connects as its file says", "file", path)
			}
		}
		var reload <-chan os.Signal
		if !once {
			requests, stop := interrupt.Reloads()
			defer stop()
			reload = requests
		}
		o, err := load(path, env.Version, log, board)
		if errors.Is(err, os.ErrNotExist) {
			return clierr.Usagef("%w; create the file with loggia agent join, or pass another --config", err)
		} else if err != nil {
			return clierr.Usage(err)
		}
		o.Once = once
		return run(cmd.Context(), path, o, reload, board)
	}
	cmd.AddCommand(join(env))
	return cmd
}

// run runs the agent, and starts it again with the file's new content at each signal.
// If the file is invalid or the agent cannot start with it, the previous content stays in effect.
func run(ctx context.Context, path string, o agent.Options, reload <-chan os.Signal, board *progress.Board) error {
	const failed = "cannot reload the file; the previous configuration stays"
	var previous agent.Options
	for {
		var next agent.Options
		o.Hostname, _ = os.Hostname()
		err := follow.Supervise(ctx, func(ctx context.Context) error { return agent.Run(ctx, o) }, reload, func() error {
			loaded, err := load(path, o.Version, o.Log, board)
			if err != nil {
				o.Log.Error(failed, "error", err)
				return nil
			}
			next = loaded
			return context.Canceled
		})

		switch o.Client.Close(); {
		case next.Client != nil && ctx.Err() != nil:
			return nil
		case next.Client != nil:
			if err == nil { // the agent did start with o, so it can fall back to it
				previous = o
			}
			o = next
			o.Log.Info("reloaded the file", "file", path)
		case err != nil && previous.Client != nil:
			o.Log.Error(failed, "error", err)
			o = previous
			previous = agent.Options{}
		default:
			return err
		}
	}
}
