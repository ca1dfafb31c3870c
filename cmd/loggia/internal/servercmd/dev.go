package servercmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/dev"
	"loggia/cmd/loggia/workflow/exit"
	"loggia/internal/atomicfile"
	"loggia/internal/hostfs"
	"loggia/internal/terminal"
	"loggia/node/config"
)

func Dev(env *cli.Env) *cobra.Command {
	o := dev.Options{Version: env.Version}
	var envFile string
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a local multi-region cluster for development",
		Args:  cobra.NoArgs,
		Long: `Run several regions in one process on loopback. Each has a real node with TLS and a filesystem store.
State is kept in --data and reused on the next run. Without --data, it is deleted on exit.`,
	}

	f := cmd.Flags()
	f.StringVar(&o.Regions, "regions", "3", "number of regions, or their names: west,east")
	f.IntVar(&o.Zones, "zones", 1, "zones in each region, 1 to 3, with one store each; Standard_ZRS needs 3")
	f.BoolVar(&o.Premium, "premium", false, "add a premium store to each region, for Premium_LRS")
	f.StringVar(&o.Data, "data", "", "data directory (default: a temporary directory)")
	f.StringVar(&envFile, "env-file", "", "write the client environment variables to this file when all regions are ready")
	f.IntVar(&o.Port, "port", 7443, "first port; each region uses two (0: pick free ports)")
	f.StringVar(&o.LogLevel, "log-level", "warn", "log level: debug, info, warn or error")
	f.DurationVar(&o.GCPeriod, "collection-period", config.Defaults().Collection.Period, "interval between garbage collection runs")
	f.DurationVar(&o.GCGrace, "collection-grace", config.Defaults().Collection.Grace,
		"grace period between marking garbage and deleting it")
	f.DurationVar(&o.ScrubPeriod, "checks-period", config.Defaults().Checks.Period,
		"period in which the scrub verifies every pack (0: never)")
	f.DurationVar(&o.ScrubInterval, "checks-quick", config.Defaults().Checks.Quick,
		"interval between scrub passes, which check that every object exists with the right size")
	f.StringSliceVar(&o.ImportOrigins, "imports-allow", nil,
		"origins that images and packages may be imported from, such as http://127.0.0.1:8000")
	f.StringSliceVar(&o.ImportNetworks, "imports-networks", []string{"127.0.0.0/8", "::1/128"},
		"private networks that the origins of --imports-allow may be in")
	f.StringArrayVar(&o.Accounts, "imports-account", nil, "storage account as NAME=URL, for imports from below that URL (repeatable)")
	f.StringVar(&o.ImportProxy, "imports-proxy", "", "URL of the proxy for imports, or none (default: HTTPS_PROXY, except for NO_PROXY)")

	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		defer env.BecomeDaemon(cmd)()
		o.Log = env.UI.Err
		started := false
		err := dev.Run(cmd.Context(), o, func(cluster dev.Cluster) error {
			started = true
			if err := printEnvironment(env.UI, cluster, envFile); err != nil {
				return err
			}
			secretsInFile := envFile != "" && envFile != "-"
			if secretsInFile && !terminal.IsTerminal(env.UI.Err) { // whoever reads the log could use a login link
				fmt.Fprintf(env.UI.Err, "web console: %s/ui/ (loggia ui prints a login link)\n", cluster.URLs[0])
				return nil
			}
			printConsoleLink(cmd.Context(), env.UI, cluster)
			return nil
		})
		if started {
			return exit.Shutdown(err)
		}
		return err
	}
	return cmd
}

// printEnvironment writes the variables that clients need to envFile, or else to standard output.
func printEnvironment(ui *output.Printer, cluster dev.Cluster, envFile string) error {
	names := cluster.Regions
	all := cluster.URLs

	var b strings.Builder
	assign := func(name, value string) {
		fmt.Fprintf(&b, "export %s=%s\n", name, output.ShellQuote(value))
	}
	assign("LOGGIA_ADDRESS", all[0])
	for i, name := range names {
		assign("LOGGIA_ADDRESS_"+strings.ToUpper(strings.ReplaceAll(name, "-", "_")), all[i])
	}
	assign("LOGGIA_TOKEN", cluster.Token)
	assign("LOGGIA_CACERT", cluster.CAFile)
	if cluster.Owner.ClientID != "" {
		for _, e := range describe.OwnerVariables(cluster.Owner) {
			assign(e[0], e[1])
		}
	}

	if envFile == "-" {
		envFile = ""
	}
	if envFile != "" {
		// The directory is checked only now, because it may be inside --data, which the cluster creates at startup.
		if err := input.CheckParentDirectory(envFile); err != nil {
			return err
		}
		if err := atomicfile.Write(envFile, []byte(b.String()), 0o600); err != nil {
			return err
		}
		if err := hostfs.CheckPrivate(envFile); err != nil {
			ui.Warnf("--env-file holds credentials, and %v", err)
		}
	}

	if envFile == "" {
		ui.ProtectOutput()
	}
	fmt.Fprintf(ui.Out, "%d regions are ready: %s\n", len(names), strings.Join(names, ", "))
	if envFile != "" {
		fmt.Fprintf(ui.Out, "for clients: . %s\n", envFile)
	} else {
		fmt.Fprint(ui.Out, b.String())
	}
	return nil
}

// printConsoleLink prints a login link on standard error, because scripts read the variables from standard output.
func printConsoleLink(ctx context.Context, ui *output.Printer, cluster dev.Cluster) {
	cl, err := cluster.Client()
	var link v1.ConsoleLink
	if err == nil {
		defer cl.Close()
		link, err = cl.ConsoleLink(ctx)
	}
	if err != nil { // the first token of a reused directory may have been revoked
		fmt.Fprintf(ui.Err, "web console: %s/ui/ (no login link: %v)\n", cluster.URLs[0], err)
		return
	}
	fmt.Fprintf(ui.Err, "web console (one-time link; loggia ui prints another): %s\n", link.URL)
}
