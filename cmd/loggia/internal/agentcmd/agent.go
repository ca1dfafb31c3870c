// Package agentcmd implements loggia agent: its configuration file, its drivers and its downloads.
package agentcmd

import (
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/journal"
	"loggia/internal/clierr"
)

func Agent(env *cli.Env) *cobra.Command {
	var path string
	var once bool
	cmd := &cobra.Command{Use: "agent", Short: "Keep this host's images at the versions of their channels", Args: cobra.NoArgs,
		GroupID: cli.GroupImages,
		Long: `Download, verify and install the versions that channels name, switch to them, withdraw revoked ones, and
report to the cluster. The agent makes only outbound HTTPS requests, and honors HTTPS_PROXY.

Its file starts with the output of loggia host add, which replaces the connection flags. Append the images:

  state: /var/lib/loggia-agent
  images:
    - follow: golden/debian/stable
      keep: 2
      directory: {path: /srv/images, format: raw}

The drivers are ` + driverNames() + `. SIGHUP reloads the file.`,
		Example: "  loggia agent --config /etc/loggia/agent.yaml\n  loggia agent --config host.yaml --once"}
	cmd.Flags().StringVar(&path, "config", "", "the agent's configuration file (required)")
	cmd.Flags().BoolVar(&once, "once", false, "make one attempt at each image, report, and exit; the exit code is not 0 if one failed")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		log := journal.NewLogger("text", slog.LevelInfo, env.UI.Err)
		reload := make(chan os.Signal, 1)
		if !once {
			signal.Notify(reload, syscall.SIGHUP)
			defer signal.Stop(reload)
		}
		o, err := load(path, env.Version, log)
		if err != nil {
			return clierr.Usage(err)
		}
		o.Once = once
		return run(cmd.Context(), path, o, reload)
	}
	return cmd
}
