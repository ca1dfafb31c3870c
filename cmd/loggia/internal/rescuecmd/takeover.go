package rescuecmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/arm"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/cmd/loggia/workflow/rescue"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/printable"
	"loggia/internal/progress"
)

// maxChangesWarned limits the number of changes that WarnOfLaterChanges lists individually.
const maxChangesWarned = 10

// AccessNotice reminds an operator of what a recovery undoes and no takeover repeats.
const AccessNotice = "Tokens, roles, shares, download and SAS URLs, hosts and pins that you had withdrawn may be back. " +
	"No store records them, so withdraw them again."

type takeoverOptions struct {
	stores         storeFlags
	apply, dismiss bool
	force          bool
}

// Takeover returns loggia operator takeover.
func Takeover(env *cli.Env) *cobra.Command {
	var o takeoverOptions
	cmd := &cobra.Command{
		Use:   "takeover [GALLERY[/IMAGE[/VERSION]]...]",
		Short: "List, apply or dismiss the changes that a recovery has lost",
		Args:  cobra.ArbitraryArgs,
		Long: `After a restore or recovery, the stores' catalogs may know of later versions, revocations, deletions, settings,
channel moves and key rotations. This command lists them. The arguments select some of the changes.

--apply repeats the changes that have no conflict. It needs one store of each later version, and adopts the data
in place. It never undoes a revocation, and it only soft-deletes a version that was deleted. --dismiss gives up
all changes that remain.`,
		Example: `  loggia operator takeover
  loggia operator takeover --apply --config /etc/loggia/loggia.yaml
  loggia operator takeover --dismiss`,
	}
	cmd.Flags().BoolVar(&o.apply, "apply", false, "repeat the changes in the cluster")
	cmd.Flags().BoolVar(&o.dismiss, "dismiss", false, "give up all changes; garbage collection may then delete the later versions")
	cmd.Flags().BoolVar(&o.force, "force", false, "also apply the settings whose conflict names this flag")
	o.stores.addLocations(cmd)
	output.AddYesFlag(cmd)

	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, names []string) error {
		if err := o.check(names); err != nil {
			return err
		}
		if o.apply {
			return o.applyChanges(cmd.Context(), env, cl, names)
		}
		done := progress.Waiting(env.UI.Err, "reading the catalogs")
		list, err := cl.LaterChanges(cmd.Context())
		done()
		if err != nil {
			return err
		}
		list.Value = rescue.Selected(list.Value, names)
		if err := printChanges(env.UI, list); err != nil {
			return err
		}
		if o.dismiss {
			return dismissChanges(cmd, env.UI, cl, list)
		}
		if len(list.Value) > 0 {
			env.UI.Notef("Nothing was changed. Add --apply to repeat these changes, or --dismiss to give them up.")
		}
		env.UI.Notef("%s", AccessNotice)
		return nil
	})
	return cmd
}

func (o *takeoverOptions) check(names []string) error {
	switch {
	case o.apply && o.dismiss:
		return clierr.Usagef("--apply and --dismiss exclude each other; apply what you need first, and then dismiss the rest")
	case o.force && !o.apply:
		return clierr.Usagef("--force needs --apply")
	case o.dismiss && len(names) > 0:
		return clierr.Usagef("--dismiss takes no names, because it gives up all changes; first apply the others by name")
	case slices.Contains(names, ""):
		return clierr.Usagef("a name must not be empty; leave it out to select all changes")
	case !o.stores.given():
		return nil
	case !o.apply:
		return clierr.Usagef("the flags that name stores and keys need --apply; the nodes read the catalogs themselves")
	}
	return o.stores.check()
}

func printChanges(ui *output.Printer, list v1.LaterChanges) error {
	for _, s := range list.Unread {
		ui.Warnf("store %s was not read, and may know of other changes: %s", s.Store, s.Reason)
	}
	if list.More > 0 {
		ui.Warnf("%s will be listed once these have been applied", printable.Count(list.More, "more change"))
	}
	if len(list.Value) == 0 && ui.PrintsTables() {
		ui.Notef("The stores that were read know of no change that the cluster lacks.")
		return nil
	}

	t := output.Table{Head: []string{"KIND", "NAME", "STORES", "DETAIL"}, Secondary: []string{"DETAIL"}}
	several := slices.ContainsFunc(list.Value, func(c v1.LaterChange) bool { return c.Subscription != list.Value[0].Subscription })
	if several {
		t.Head = append(t.Head, "SUBSCRIPTION")
		t.Secondary = append(t.Secondary, "SUBSCRIPTION")
	}
	for _, c := range list.Value {
		row := []string{c.Kind, c.Name, strings.Join(c.Stores, ","), describeChange(c)}
		if several {
			row = append(row, printable.Dash(c.Subscription))
		}
		t.Add(row...)
	}
	return ui.Print(list, t)
}

func describeChange(c v1.LaterChange) string {
	switch {
	case c.Obsolete:
		return "obsolete: " + c.Detail
	case c.Conflict != "":
		return c.Detail + "; conflict: " + c.Conflict
	}
	for _, s := range c.Settings {
		if s.Conflict != "" {
			c.Detail += "; conflict in " + s.Name + ": " + s.Conflict
		}
	}
	return c.Detail
}

func dismissChanges(cmd *cobra.Command, ui *output.Printer, cl *client.Client, list v1.LaterChanges) error {
	unreadInService := slices.ContainsFunc(list.Unread, func(s v1.UnreadStore) bool { return s.Served })
	if len(list.Value) == 0 && !unreadInService {
		return nil
	}
	const question = "Give up these changes? Their revocations are forgotten, and garbage collection may delete their versions."
	if err := ui.Confirm(cmd, question); err != nil {
		return err
	}
	if err := rescue.Dismiss(cmd.Context(), cl, list); err != nil {
		return err
	}
	ui.Notef("Dismissed %s.", printable.Count(len(list.Value)+list.More, "change"))
	ui.Notef("%s", AccessNotice)
	return nil
}

func (o *takeoverOptions) applyChanges(ctx context.Context, env *cli.Env, cl *client.Client, names []string) error {
	ui := env.UI
	takeover := rescue.Takeover{Client: cl, Subscriptions: subscriptions{env}, Names: names, Observer: takeoverObserver{observer{ui}}}
	takeover.Force = o.force
	if o.stores.given() {
		takeover.OpenStores = func(ctx context.Context) (*rescue.Rescue, error) { return o.stores.open(ctx, ui, "") }
	}
	steps, failure := takeover.Apply(ctx)
	if failure == nil || len(steps) > 0 {
		defer ui.Notef("%s", AccessNotice)
	}
	switch {
	case len(steps) > 0:
	case failure != nil:
		return failure
	case len(names) > 0:
		return &gallery.Error{
			Kind: gallery.ErrNotFound,
			Message: fmt.Sprintf("the stores know of no later change to %s; "+
				"loggia operator takeover lists the changes", printable.List(names)),
		}
	case ui.PrintsTables():
		ui.Notef("The stores know of no change that the cluster lacks.")
		return nil
	}

	t := output.Table{Head: []string{"KIND", "NAME", "OUTCOME", "DETAIL"}, Secondary: []string{"DETAIL"}}
	for _, step := range steps {
		t.Add(step.Kind, step.Name, step.Outcome, step.Detail)
	}
	return cmp.Or(ui.Print(append([]rescue.TakeoverStep{}, steps...), t), failure)
}

// takeoverObserver does not warn of failed import steps, because the takeover's final table shows them.
type takeoverObserver struct{ observer }

func (takeoverObserver) Finished(rescue.Step) {}

// subscriptions implements rescue.Subscriptions.
type subscriptions struct{ env *cli.Env }

func (s subscriptions) Connect(subscription string) (publish.Publisher, rescue.Target, error) {
	cl, err := s.env.Conn.ClientIn(arm.Scope{Subscription: subscription})
	if err != nil {
		return publish.Publisher{}, nil, err
	}
	publisher := publish.New(s.env.UI, cl)
	publisher.Warn = nil // the publisher's warnings are meant for newly built images
	return publisher, target{s.env.Conn, subscription}, nil
}

// WarnOfLaterChanges warns of the changes in the stores' catalogs that a recovered cluster has not taken over, and of
// the stores that could not be read. It returns those changes. The request needs an operator's rights.
func WarnOfLaterChanges(ctx context.Context, ui *output.Printer, cl *client.Client) ([]v1.LaterChange, error) {
	list, err := cl.LaterChanges(ctx)
	if err != nil {
		return nil, err
	}
	for _, s := range list.Unread {
		ui.Warnf("store %s was not read, and may know of revocations that the cluster lacks: %s", s.Store, s.Reason)
	}

	open := slices.DeleteFunc(list.Value, func(c v1.LaterChange) bool { return c.Obsolete })
	for _, c := range open[:min(len(open), maxChangesWarned)] {
		ui.Warnf("not taken over: %s: %s", c.Name, describeChange(c))
	}
	if len(open) > 0 {
		ui.Warnf("the stores know of %s that the recovered cluster lacks; run loggia operator takeover",
			printable.Count(len(open)+list.More, "change"))
	}
	return open, nil
}

// CheckRevocationsRepeated fails if a takeover could still repeat a revocation among the changes.
func CheckRevocationsRepeated(changes []v1.LaterChange) error {
	for _, c := range changes {
		if c.Kind == v1.LaterRevocation && c.Conflict == "" {
			return &gallery.Error{Kind: gallery.ErrConflict, Resource: c.Name, Message: "its revocation is not taken over, so " +
				"hosts could go back to it; run loggia operator takeover with --apply, or with --dismiss to give the changes up"}
		}
	}
	return nil
}

// WarnOfLaterVersions names the versions that garbage collection deletes if it accepts unexplained garbage in a region.
// store may be empty. It prints nothing if the caller may not list the changes, or the node cannot.
func WarnOfLaterVersions(ctx context.Context, ui *output.Printer, cl *client.Client, region, store string) {
	list, _ := cl.LaterChanges(ctx)
	collected := func(path string) bool {
		inRegion, name, _ := strings.Cut(path, "/")
		return inRegion == string(gallery.NormalizeRegion(region)) && cmp.Or(store, name) == name
	}
	for _, c := range list.Value {
		if c.Kind == v1.LaterVersion && slices.ContainsFunc(c.Stores, collected) {
			ui.Warnf("--accept-unexplained gives up any data of %s that loggia operator takeover has not adopted: %s", c.Name, c.Detail)
		}
	}
}
