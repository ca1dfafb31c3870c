package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/cmd/loggia/workflow/doctor"
	"loggia/internal/printable"
)

// doctorCommands prints the findings of the cluster checks.
type doctorCommands struct{ *cli }

func (c doctorCommands) doctorCommand() *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{Use: "doctor", Short: "Check connectivity, certificates, clocks, quorum and stores",
		Long: `Check every node from this machine, and say what to do about each problem. Nothing is changed.
The exit code is 1 if a check failed. Warnings and skipped checks leave it at 0.`,
		Example: "  loggia doctor\n  loggia doctor --context prod -o json", GroupID: groupCluster, Args: cobra.NoArgs}
	cmd.Flags().DurationVar(&timeout, "timeout", 10*time.Second, "time limit of each request")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if timeout <= 0 {
			return clierr.Usagef("--timeout %v: must be positive", timeout)
		}
		anonymous, err := c.clientWith("") // resolves and validates the addresses and the CA file
		if err != nil {
			return err
		}
		anonymous.Close()
		findings, err := doctor.Run(cmd.Context(), doctor.Options{Addresses: nodeURLs(c.address), CACert: c.cacert, Timeout: timeout,
			Connect: func(reachable []string) (*client.Client, error) {
				c.address = reachable
				return c.client()
			}})
		if err != nil {
			return err
		}
		return c.printFindings(findings)
	}
	return cmd
}

func (c doctorCommands) printFindings(findings []doctor.Finding) error {
	t := table{head: []string{"STATUS", "CHECK", "SUBJECT", "DETAIL"}}
	failed, advice := 0, ""
	for _, f := range findings {
		t.add(f.Status, f.Check, f.Subject, f.Detail)
		if f.Advice != "" {
			advice += printable.Line(fmt.Sprintf("- %s (%s): %s", f.Subject, f.Check, f.Advice)) + "\n"
		}
		if f.Status == doctor.Failed {
			failed++
		}
	}
	if err := c.print(findings, t); err != nil {
		return err
	}
	if advice != "" && c.printsTables() {
		fmt.Fprint(c.out, "\nWhat to do:\n", advice)
	}
	if failed > 0 {
		return fmt.Errorf("%d of %d checks failed", failed, len(findings))
	}
	return nil
}
