package output

import (
	"errors"
	"fmt"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/internal/printable"
)

// DryRunHelp describes --dry-run where the cluster's dry run is the whole output.
const DryRunHelp = "show what this would do, or why it would fail, and change nothing"

// PrintDryRun prints the cluster's dry run to standard error.
func (p *Printer) PrintDryRun(result v1.DryRun) {
	fmt.Fprintln(p.Err, DryRunNotice)
	for _, effect := range result.Effects {
		fmt.Fprintln(p.Err, printable.Line(effect))
	}
	p.WarnAll(result.Warnings)
}

// PrintDryRunIfAny is PrintDryRun for a command that also prints a table, which a node without dry runs can supply. It
// returns any other error.
func (p *Printer) PrintDryRunIfAny(result v1.DryRun, err error) error {
	if errors.Is(err, client.ErrOldNode) {
		result.Warnings = append(result.Warnings, "the node's release has no dry runs, so effects and refusals may be missing here")
		err = nil
	}
	if err == nil {
		p.PrintDryRun(result)
	}
	return err
}

// WarnAll prints warnings that come from the cluster.
func (p *Printer) WarnAll(warnings []string) {
	for _, warning := range warnings {
		fmt.Fprintln(p.Err, "warning:", printable.Line(warning))
	}
}
