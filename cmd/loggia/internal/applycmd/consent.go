package applycmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/apply"
	"loggia/gallery"
	"loggia/internal/terminal"
)

// confirm asks on a terminal before destructive changes. Elsewhere, the removal of a protection needs --yes or --prune,
// because a file can remove one by omitting a key.
func confirm(ui *output.Printer, cmd *cobra.Command, plan *apply.Plan, flags applyFlags) error {
	if !ui.Prompts(cmd) {
		return checkUnattended(cmd, plan, flags)
	}
	if !slices.ContainsFunc(plan.Changes, func(c *apply.Change) bool { return c.Destructive }) {
		return nil
	}
	if !ui.PrintsTables() || !terminal.IsTerminal(ui.Out) { // the user has not seen the plan
		printPlan(&output.Printer{Out: ui.Err, Err: ui.Err}, plan)
	}
	return ui.Confirm(cmd, "Some of these changes delete something, remove a protection or cannot be undone. Apply them?")
}

func checkUnattended(cmd *cobra.Command, plan *apply.Plan, flags applyFlags) error {
	lost := lostProtections(cmd, plan, flags)
	if len(lost) == 0 {
		return nil
	}
	return &gallery.Error{
		Kind: gallery.ErrNotAllowed,
		Message: fmt.Sprintf("nothing was changed, because the plan removes protections (%s); declare them in the file to keep them, "+
			"or pass --yes or --prune", strings.Join(lost, "; ")),
	}
}

// lostProtections describes the protections that a plan removes without the consent of a flag.
func lostProtections(cmd *cobra.Command, plan *apply.Plan, flags applyFlags) (lost []string) {
	if yes, _ := cmd.Flags().GetBool("yes"); yes || flags.prune {
		return nil
	}
	for _, c := range plan.Changes {
		if len(c.RemovesProtections) > 0 {
			lost = append(lost, fmt.Sprintf("%s of %s %s", strings.Join(c.RemovesProtections, ", "), c.Kind, c.Name))
		}
	}
	return lost
}
