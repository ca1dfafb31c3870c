package applycmd

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/apply"
	"loggia/internal/printable"
)

func printLine(ui *output.Printer, format string, args ...any) {
	fmt.Fprintln(ui.Out, printable.Line(fmt.Sprintf(format, args...)))
}

func printPlan(ui *output.Printer, plan *apply.Plan) {
	counts := map[apply.Action]int{}
	for _, c := range plan.Changes {
		counts[c.Action]++
		if c.Destructive && (c.Action == apply.Create || c.Action == apply.Update) {
			printLine(ui, "%s %s %s (destructive)", c.Action, c.Kind, c.Name)
		} else {
			printLine(ui, "%s %s %s", c.Action, c.Kind, c.Name)
		}
		for _, f := range c.Fields {
			switch from, to := apply.ValueText(f.From), apply.ValueText(f.To); {
			case c.Action == apply.Create:
				printLine(ui, "    %s: %s", f.Field, to)
			case from == to:
				printLine(ui, "    %s: %s (the hidden part changes)", f.Field, to)
			default:
				printLine(ui, "    %s: %s -> %s", f.Field, from, to)
			}
		}
		for _, warning := range c.Warnings {
			printLine(ui, "    warning: %s", warning)
		}
	}

	for _, note := range plan.Notes {
		printLine(ui, "note: %s", note)
	}

	var totals []string
	for _, action := range []apply.Action{apply.Create, apply.Update, apply.Replace, apply.Delete} {
		if counts[action] > 0 {
			totals = append(totals, fmt.Sprintf("%d to %s", counts[action], action))
		}
	}
	if len(totals) > 0 {
		printLine(ui, "Plan for subscription %s: %s.", plan.Subscription, strings.Join(totals, ", "))
	} else if plan.Err() == nil {
		printLine(ui, "No changes in subscription %s.", plan.Subscription)
	}
}

// printResult also runs after a failure, to show the outputs of the changes that were made.
func printResult(ui *output.Printer, plan *apply.Plan) {
	done := 0
	for _, c := range plan.Changes {
		for _, key := range slices.Sorted(maps.Keys(c.Outputs)) {
			printLine(ui, "%s %s: %s: %s", c.Kind, c.Name, key, c.Outputs[key])
		}
		if c.Done {
			done++
		}
	}
	if done < len(plan.Changes) {
		printLine(ui, "Applied %d of %s. Run the command again to continue.", done, printable.Count(len(plan.Changes), "change"))
	} else {
		printLine(ui, "Applied.")
	}
}
