package rescuecmd

import (
	"cmp"
	"errors"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/arm"
	"loggia/cmd/loggia/workflow/connection"
	"loggia/cmd/loggia/workflow/param"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/cmd/loggia/workflow/rescue"
	"loggia/cmd/loggia/workflow/trust"
	"loggia/gallery"
	"loggia/internal/clierr"
)

// onlyFromBackup is the note, printed after an import, that lists what an import cannot restore.
const onlyFromBackup = "Only a backup restores tenants, principals, roles, tokens, the CA, hosts, sharing, feeds, locks, quotas, " +
	"retention policies, mirrors, rollouts, snapshots, soft-deleted versions, dates of publication and the activity log."

func importCommand(env *cli.Env) *cobra.Command {
	var stores storeFlags
	var verify trust.Options
	var o rescue.ImportOptions
	cmd := &cobra.Command{
		Use:   "import [GALLERY...]",
		Short: "Recreate the galleries of a lost cluster from its stores",
		Args:  cobra.ArbitraryArgs,
		Long: `Copy one subscription's galleries, definitions, versions, signatures, channels and revocations from the
stores into the current cluster. The command overwrites nothing, and resumes when you repeat it. It shares
nothing, and starts no retention, mirror or rollout.

An encrypted version needs the key of its store's region, and an encryption set in this cluster.`,
		Example: `  loggia rescue import --store /srv/old-store --dry-run
  loggia rescue import --store /srv/old-store --key-file west.key golden`,
	}
	f := cmd.Flags()
	f.BoolVar(&o.DryRun, "dry-run", false, "show what would be created, without reading image data")
	regions := f.StringSlice("regions", nil,
		"target regions as REGION[=COUNT[=CLASS]] (default: each version's former regions that exist, or else the connected node's)")
	set := f.String("encryption-set", "", "encryption set (name or resource id) for the encrypted versions (default: the one with "+
		"the name that their set had)")
	f.BoolVar(&stores.allowIncomplete, "allow-incomplete", false,
		"also import the definitions that are in doubt, although a version may be missing, revoked or deleted")
	stores.add(cmd)
	input.AddTrustFlags(cmd, &verify)
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) (err error) {
		ctx := cmd.Context()
		for _, name := range args {
			if _, err := gallery.ParseGalleryName(name); err != nil {
				return err
			}
		}
		o.Regions, err = param.ParseRegions(*regions)
		if err := cmp.Or(err, verify.Load()); err != nil {
			return err
		}
		if cmd.Flags().Changed("encryption-set") {
			found, err := env.Conn.Scope.GetEncryptionSet(ctx, cl, *set)
			if err != nil {
				return err
			}
			o.EncryptionSet = found.ID
		}
		o.Subscription = stores.subscription
		o.Galleries = args
		o.Policy = verify.Policy
		o.Publisher = publish.New(env.UI, cl)
		o.Publisher.Warn = nil // the publisher's warnings are meant for newly built images
		o.Target = target{env.Conn, env.Conn.Scope.Subscription}
		o.ResourceGroup = env.Conn.Scope.ResourceGroup
		o.Observer = observer{env.UI}
		err = runImport(cmd, env.UI, &stores, o)
		if !errors.Is(err, clierr.ErrUsage) && !errors.Is(err, gallery.ErrUnavailable) {
			_, _ = WarnOfLaterChanges(ctx, env.UI, cl) // fails unless the caller is an operator
		}
		return err
	})
	return cmd
}

func runImport(cmd *cobra.Command, ui *output.Printer, stores *storeFlags, o rescue.ImportOptions) error {
	if o.DryRun {
		ui.Notef(output.DryRunNotice)
	}

	r, err := stores.open(cmd.Context(), ui, "")
	if err != nil {
		return err
	}
	defer r.Close()

	steps, failure := r.Import(cmd.Context(), o)
	if len(steps) == 0 {
		return failure
	}

	t := output.Table{Head: []string{"KIND", "NAME", "OUTCOME", "DETAIL"}, Secondary: []string{"DETAIL"}}
	created := 0
	for _, step := range steps {
		t.Add(step.Kind, step.Name, step.Outcome, step.Detail)
		if step.Kind == "version" && step.Outcome == rescue.Created {
			created++
		}
	}
	if err := ui.Print(steps, t); err != nil {
		return err
	}

	if created > 0 {
		ui.Notef("Imported %s. Keep the old stores until loggia status shows all replicas complete and loggia verify has passed.",
			count(created, "version"))
	}
	for _, line := range ui.Wrap(onlyFromBackup, ui.Width()) {
		ui.Notef("%s", line)
	}
	return failure
}

// target implements rescue.Target.
type target struct {
	conn         *connection.Settings
	subscription string
}

func (t target) ClientIn(group string) (*client.Client, error) {
	return t.conn.ClientIn(arm.Scope{Subscription: t.subscription, ResourceGroup: group})
}

// observer implements rescue.Observer.
type observer struct{ *output.Printer }

func (o observer) Starting(n, total int, name string) {
	o.Notef("version %d of %d: %s", n, total, name)
}

func (o observer) Finished(step rescue.Step) {
	if step.Outcome == rescue.Failed {
		o.Warnf("%s %s: %s", step.Kind, step.Name, step.Detail)
	}
}
