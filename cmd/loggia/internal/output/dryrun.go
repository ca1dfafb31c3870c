package output

import (
	"errors"
	"fmt"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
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

// MissingDryRun returns a warning if err means that there is no dry run for this caller or from this node, and otherwise "".
func MissingDryRun(err error) string {
	switch {
	case errors.Is(err, client.ErrOldNode):
		return "the node's release has no dry runs, so effects and refusals may be missing here"
	case errors.Is(err, gallery.ErrForbidden):
		return "you may not make this change, so effects and other refusals may be missing here: " + err.Error()
	}
	return ""
}

// PrintDryRunIfAny is PrintDryRun for a command that also has a preview from reads. That preview needs neither the right to
// write nor a node with dry runs. It returns any other error.
func (p *Printer) PrintDryRunIfAny(result v1.DryRun, err error) error {
	if warning := MissingDryRun(err); warning != "" {
		result.Warnings, err = append(result.Warnings, warning), nil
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
