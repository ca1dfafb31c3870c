// Package migratecmd implements loggia migrate.
package migratecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/arm"
	"loggia/cmd/loggia/workflow/migrate"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/printable"
)

func Migrate(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "migrate", Short: "Copy a gallery from another service", GroupID: cli.GroupImages}
	cmd.AddCommand(azureCommand(env))
	return cmd
}

type azureFlags struct {
	migrate.Options
	subscription, toSubscription, toGroup, encryptionSet string

	regions []string
	dryRun  bool
}

func azureCommand(env *cli.Env) *cobra.Command {
	var o azureFlags
	cmd := &cobra.Command{
		Use:   "azure",
		Short: "Copy a gallery from Azure",
		Args:  cobra.NoArgs,
		Long: `Copy the image definitions and versions of an Azure Compute Gallery, with the login of az.

For each disk, it creates a temporary managed disk in Azure, downloads its data and deletes it. Azure charges
for these disks and for the download. The data passes through this machine, so the nodes need no access to Azure.
It prints its plan first, with everything that it cannot carry over. It never overwrites anything.

Run the same command again to resume, to copy new versions, or to delete the disks of a run that was killed.

Here, --subscription and --resource-group name the source in Azure. The --to flags, LOGGIA_SUBSCRIPTION,
LOGGIA_RESOURCE_GROUP and the context select the destination.`,
		Example: `  loggia migrate azure --subscription "$AZURE_SUBSCRIPTION" --resource-group images --gallery prod --dry-run
  loggia migrate azure --subscription "$AZURE_SUBSCRIPTION" -g images --gallery prod --latest 3 --region westeurope=west`,
		RunE: func(cmd *cobra.Command, _ []string) error { return o.run(cmd, env) },
	}
	f := cmd.Flags()
	// These two hide the global flags, so that no variable or context can select the source.
	f.StringVar(&o.subscription, "subscription", "", "id of the subscription in Azure")
	f.StringVarP(&o.ResourceGroup, "resource-group", "g", "", "resource group of the gallery in Azure")
	f.StringVar(&o.Gallery, "gallery", "", "name of the gallery in Azure")
	f.StringVar(&o.TemporaryGroup, "temporary-resource-group", "",
		"resource group in Azure for the temporary disks (default: the gallery's)")
	f.StringVar(&o.toSubscription, "to-subscription", "", "subscription here, by name or id (default: LOGGIA_SUBSCRIPTION, or your own)")
	f.StringVar(&o.toGroup, "to-resource-group", "",
		`resource group here (default: LOGGIA_RESOURCE_GROUP; a new gallery goes to "default")`)
	f.StringVar(&o.ToGallery, "to-gallery", "", "name of the gallery here (default: the same as in Azure)")
	f.IntVar(&o.Latest, "latest", 0, "copy only the N highest versions of each definition, and those that are latest in a region")
	f.StringSliceVar(&o.regions, "region", nil, "map a region as AZURE_REGION=REGION (repeatable)")
	f.StringVar(&o.encryptionSet, "encryption-set", "", "encrypt the copies with this encryption set (default: that of each definition)")
	f.BoolVar(&o.AllowPlaintext, "allow-plaintext", false, "copy versions that have a customer-managed key even without an encryption set")
	f.BoolVar(&o.CopyDeleted, "copy-deleted", false, "also copy versions that were permanently deleted here")
	f.BoolVar(&o.dryRun, "dry-run", false, "print the plan, and change nothing here or in Azure")
	output.AddYesFlag(cmd)
	for _, name := range []string{"subscription", "resource-group", "gallery"} {
		_ = cmd.MarkFlagRequired(name) // these fail only for an unknown flag
		_ = cmd.RegisterFlagCompletionFunc(name, cobra.NoFileCompletions)
	}
	_ = cmd.RegisterFlagCompletionFunc("region", cobra.NoFileCompletions)
	return cmd
}

func (o *azureFlags) parse(cmd *cobra.Command) error {
	if cmd.Flags().Changed("latest") && o.Latest < 1 {
		return clierr.Usagef("--latest: %d: must be at least 1; omit it to copy all versions", o.Latest)
	}
	o.Regions = map[string][]string{}
	for _, item := range o.regions {
		left, right, _ := strings.Cut(item, "=")
		from, to := string(gallery.NormalizeRegion(left)), string(gallery.NormalizeRegion(right))
		if _, err := gallery.ParseRegionName(to); from == "" || err != nil {
			return clierr.Usagef("--region: %.100q: must be AZURE_REGION=REGION, such as westeurope=west", item)
		}
		o.Regions[from] = append(o.Regions[from], to)
	}
	return o.Check()
}

func (o *azureFlags) run(cmd *cobra.Command, env *cli.Env) error {
	if err := o.parse(cmd); err != nil {
		return err
	}

	ctx := cmd.Context()
	ui := env.UI
	scope := &env.Conn.Scope
	// Set the subscription before ApplyContext, which would otherwise also adopt the context's resource group.
	scope.Subscription = cmp.Or(o.toSubscription, scope.Subscription)
	if err := env.Conn.ApplyContext(); err != nil {
		return err
	}
	scope.Subscription = cmp.Or(o.toSubscription, scope.Subscription)
	scope.ResourceGroup = cmp.Or(o.toGroup, scope.ResourceGroup)

	cl, err := env.Conn.Client()
	if err != nil {
		return err
	}
	defer cl.Close()

	if err := checkDestination(ctx, cl, scope); err != nil {
		return err
	}
	if o.encryptionSet != "" {
		set, err := scope.GetEncryptionSet(ctx, cl, o.encryptionSet)
		if err != nil {
			return fmt.Errorf("--encryption-set: %w", err)
		}
		o.EncryptionSet = set.ID
	}

	azure, err := migrate.Connect(ctx, o.subscription, env.Conn.Agent)
	if err != nil {
		return err
	}
	defer azure.Close()

	m := migrate.Migration{Options: o.Options, Azure: azure, Publisher: publish.New(ui, cl), Note: ui.Notef}
	plan, err := m.Plan(ctx)
	if err != nil {
		return err
	}

	if o.dryRun {
		ui.Notef("%s", output.DryRunNotice)
		err := ui.Print(plan, table(plan))
		describe(ui, plan)
		return cmp.Or(err, plan.Err())
	}

	pending := slices.ContainsFunc(plan.Items, func(i *migrate.Item) bool {
		return i.Action == migrate.Create || i.Action == migrate.Repair
	})
	if pending {
		_ = (&output.Printer{Out: ui.Err}).PrintTable(table(plan)) // like any other note on standard error
	}
	describe(ui, plan)
	if pending {
		if err := ui.Confirm(cmd, "Start the migration?"); err != nil {
			return err
		}
	}

	err = m.Run(ctx, plan)
	return cmp.Or(err, ui.Print(plan, table(plan)))
}

// checkDestination fails early if the destination's subscription or resource group is missing. The cluster's own errors
// would mention --subscription and --resource-group, which in this command name the source in Azure.
func checkDestination(ctx context.Context, cl *client.Client, scope *arm.Scope) error {
	group, err := scope.GroupID(ctx, cl)
	if errors.Is(err, gallery.ErrNotFound) || errors.Is(err, gallery.ErrForbidden) {
		return &gallery.Error{
			Kind: gallery.KindOf(err),
			Message: fmt.Sprintf("you have no access to the destination's subscription %q; "+
				"check --to-subscription and LOGGIA_SUBSCRIPTION", scope.Subscription),
		}
	}
	if err != nil {
		return err
	}
	_, err = cl.ARM(ctx, client.ARMRequest{Path: group, APIVersion: arm.ResourcesAPIVersion}, nil)
	if errors.Is(err, gallery.ErrNotFound) && scope.ResourceGroup != "" {
		return &gallery.Error{
			Kind: gallery.ErrNotFound,
			Message: fmt.Sprintf("the destination has no resource group %q; "+
				"create it, or check --to-resource-group and LOGGIA_RESOURCE_GROUP", scope.ResourceGroup),
		}
	}
	return nil // a role on the gallery alone is enough
}

func table(plan *migrate.Plan) output.Table {
	t := output.Table{Head: []string{"NAME", "ACTION", "DETAILS"}}
	for _, item := range plan.Items {
		if item.Action == migrate.Exists && len(item.Differences) > 0 {
			t.Add(item.Name, "differs", strings.Join(item.Differences, "; "))
			continue
		}
		t.Add(item.Name, string(item.Action), cmp.Or(item.Reason, strings.Join(item.Regions, ",")))
	}
	return t
}

// describe says what the plan does in Azure, and what it leaves behind.
func describe(ui *output.Printer, plan *migrate.Plan) {
	var disks []string
	var group string
	for _, item := range plan.Items {
		for _, d := range item.TemporaryDisks {
			disks = append(disks, fmt.Sprintf("%s (%d GiB, %s) for %s", path.Base(d.ID), d.SizeGiB, d.Location, item.Name))
			group, _, _ = strings.Cut(d.ID, "/providers/")
		}
	}
	var omitted []string
	for _, o := range plan.NotCarried {
		omitted = append(omitted, fmt.Sprintf("%s: %s", printable.Abridge(o.Resources, 3), o.What))
	}
	for _, section := range []struct {
		title string
		lines []string
	}{
		{"Temporary disks of an earlier run, to be deleted in Azure:", plan.Leftovers},
		{"Temporary Standard_LRS disks, to be created, exported by SAS URL and deleted one at a time in " + group + ":", disks},
		{"Not carried over:", omitted},
	} {
		if len(section.lines) > 0 {
			ui.Notef("%s", section.title)
		}
		for _, line := range section.lines {
			ui.Notef("  %s", line)
		}
	}
}
