package clustercmd

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/connection"
	"loggia/cmd/loggia/workflow/doctor"
	"loggia/internal/clierr"
	"loggia/internal/digest"
	"loggia/internal/printable"
	"loggia/internal/progress"
)

func Doctor(env *cli.Env) *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Check connectivity, certificates, clocks, quorum and stores",
		Long: `Check every node from this machine, and say what to do about each problem. Nothing is changed.
The exit code is 1 if a check failed. Warnings and skipped checks leave it at 0.`,
		Example: "  loggia doctor\n  loggia doctor --context prod -o json",
		GroupID: cli.GroupCluster,
		Args:    cobra.NoArgs,
	}
	cmd.Flags().DurationVar(&timeout, "timeout", 10*time.Second, "time limit of each request")

	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if timeout <= 0 {
			return clierr.Usagef("--timeout %v: must be positive", timeout)
		}

		env.Conn.NoRetry = true
		anonymous, err := env.Conn.ClientWith("") // resolves and validates the addresses and the CA file
		if err != nil {
			return err
		}
		anonymous.Close()

		done := progress.Waiting(env.UI.Err, "checking the nodes")
		findings, err := doctor.Run(cmd.Context(), doctor.Options{
			Addresses: connection.NodeURLs(env.Conn.Addresses),
			Fallbacks: env.Conn.SavedFallbacks(),
			CACert:    env.Conn.CACert,
			Timeout:   timeout,
			Connect:   env.Conn.ClientAt,
		})
		done()
		if err != nil {
			return err
		}

		// Operators usually run doctor after nodes have joined, so this is a good time to update the context's fallbacks.
		env.Conn.Rediscover(cmd.Context())
		return printFindings(env.UI, append(findings, doctor.Hashing(digest.Kernel())))
	}
	return cmd
}

func printFindings(ui *output.Printer, findings []doctor.Finding) error {
	t := output.Table{Head: []string{"STATUS", "CHECK", "SUBJECT", "DETAIL"}, WrapLast: true}
	failed := 0
	advice := ""
	causes := describe.Causes{}
	for _, f := range findings {
		marker := ui.Nested(causes.Marker(f.ID, f.CausedBy))
		t.Add(f.Status, marker+f.Check, f.Subject, f.Detail+ui.Since(f.Since))
		if f.Advice != "" {
			advice += printable.Line(fmt.Sprintf("- %s (%s): %s", f.Subject, f.Check, f.Advice)) + "\n"
		}
		if f.Status == doctor.Failed {
			failed++
		}
	}
	if err := ui.Print(findings, t); err != nil {
		return err
	}
	if advice != "" && ui.PrintsTables() {
		fmt.Fprint(ui.Out, "\nWhat to do:\n", advice)
	}
	if failed > 0 {
		return fmt.Errorf("%d of %d checks failed", failed, len(findings))
	}
	return nil
}
