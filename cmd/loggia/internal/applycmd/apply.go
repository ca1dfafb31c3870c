package applycmd

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/apply"
	"loggia/cmd/loggia/workflow/exit"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/progress"
)

type applyFlags struct {
	files                   []string
	dryRun, exitCode, prune bool
}

var errDrift = errors.New("the cluster differs from the declared settings")

func Apply(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "apply -f FILE",
		GroupID: cli.GroupResources,
		Args:    cobra.NoArgs,
		Short:   "Make the cluster match the galleries that a file declares",
		Long: `Validate a YAML file, print how the cluster differs from it, and write those differences. A repeat changes
nothing, and an interrupted run can be repeated. loggia export prints such a file.

A setting that the file omits returns to its default. Only disabled: false enables a principal, and only with --prune
does a missing key take it out of a group.

Nothing is deleted without --prune. It deletes inside the declared galleries, but never a version or a definition that
has one. It also removes the federated credentials that the file omits from a declared principal, and its roles at each
scope for which the file has an assignments or clusterAssignments key. You keep your own roles and credentials.

On a terminal, apply asks before it deletes something, sets a retention policy that would, removes a protection such as
soft delete, or moves a channel back. Unattended, it exits with 5 instead of removing a protection, unless you pass
--yes or --prune.

With --dry-run --exit-code, the exit code is 0 if the cluster matches, 1 if it differs, and higher after a failure.`,
		Example: `  loggia apply -f gallery.yaml
  loggia apply -f galleries/ --prune --dry-run --exit-code`,
	}
	var flags applyFlags
	f := cmd.Flags()
	f.StringArrayVarP(&flags.files, "file", "f", nil, "YAML file, directory or - for standard input; may be repeated"+input.RequiredSuffix)
	f.BoolVar(&flags.dryRun, "dry-run", false, "print the plan and change nothing")
	f.BoolVar(&flags.exitCode, "exit-code", false, "with --dry-run, exit with 1 if there are changes")
	f.BoolVar(&flags.prune, "prune", false, "delete what the declared galleries and principals have in addition")
	output.AddYesFlag(cmd)
	f.Lookup("yes").Usage = "do not ask for confirmation, and allow the removal of protections"
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		err := runApply(env, cmd, flags)
		if flags.exitCode && exit.Code(err) == exit.Failed && !errors.Is(err, errDrift) {
			return clierr.Usage(err) // 1 means drift
		}
		return err
	}
	return cmd
}

func runApply(env *cli.Env, cmd *cobra.Command, flags applyFlags) error {
	switch {
	case flags.exitCode && !flags.dryRun:
		return clierr.Usagef("--exit-code needs --dry-run")
	case cmd.Flags().Changed("resource-group"):
		return clierr.Usagef("--resource-group: give each gallery's resourceGroup in the file instead")
	}

	declared, err := apply.Load(flags.files, cmd.InOrStdin())
	if err != nil {
		return err
	}
	subscription, err := targetSubscription(env, cmd, declared.Subscription, flags.prune)
	if err != nil {
		return err
	}

	o, err := connect(env.Conn, subscription)
	if err != nil {
		return err
	}
	defer o.Client.Close()

	done := progress.Waiting(env.UI.Err, "planning")
	plan, err := apply.NewPlan(cmd.Context(), o, declared, flags.prune)
	done()
	if err != nil {
		return err
	}

	if flags.dryRun {
		env.UI.Notef(output.DryRunNotice)
	}
	if env.UI.PrintsTables() {
		printPlan(env.UI, plan)
	}

	switch err = plan.Err(); {
	case err != nil:
		err = fmt.Errorf("nothing was changed:\n%w", err)
	case len(plan.Changes) == 0:
	case flags.exitCode:
		err = errDrift
	case !flags.dryRun:
		err = execute(env.UI, cmd, plan, flags)
	}
	if flags.dryRun && len(lostProtections(cmd, plan, flags)) > 0 {
		env.UI.Notef("note: the plan removes a protection, so an unattended run needs --yes or --prune")
	}

	if !env.UI.PrintsTables() {
		return errors.Join(err, env.UI.Print(plan, output.Table{}))
	}
	return err
}

// targetSubscription chooses between the subscription that the file declares and the selected one. Only the flag
// overrides the file.
func targetSubscription(env *cli.Env, cmd *cobra.Command, declared string, prune bool) (string, error) {
	selected := env.Conn.Scope.Subscription
	if declared == "" || !cmd.Flags().Changed("subscription") {
		return cmp.Or(declared, selected), nil
	}
	id, err := subscriptionID(cmd, env.Conn, selected)
	if err != nil {
		return "", err
	}
	switch declaredID, err := subscriptionID(cmd, env.Conn, declared); {
	case declaredID == id:
	case err != nil && !errors.Is(err, gallery.ErrNotFound) && !errors.Is(err, gallery.ErrForbidden):
		return "", err
	case prune:
		return "", clierr.Usagef("--subscription %.80q: the file names the subscription %.80q, and --prune deletes only there; "+
			"omit --prune, or change the file's subscription", selected, declared)
	default:
		env.UI.Warn(fmt.Sprintf("--subscription %.80q overrides the file's subscription %.80q", selected, declared))
	}
	return selected, nil
}

func execute(ui *output.Printer, cmd *cobra.Command, plan *apply.Plan, flags applyFlags) error {
	if err := confirm(ui, cmd, plan, flags); err != nil {
		return err
	}
	done := progress.Waiting(ui.Err, "applying")
	err := plan.Execute(cmd.Context())
	done()
	if ui.PrintsTables() {
		printResult(ui, plan)
	}
	return err
}
