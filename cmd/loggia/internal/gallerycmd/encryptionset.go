package gallerycmd

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/arm"
	"loggia/cmd/loggia/workflow/conditional"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/progress"
)

func EncryptionSet(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "encryption-set",
		Short:   "Manage the keys of encrypted versions",
		GroupID: cli.GroupResources,
		Example: "  loggia encryption-set create prod\n  loggia publish disk.qcow2 base/debian/1.0.0 --encryption-set prod",
	}
	cmd.AddCommand(encryptionSetCreate(env), encryptionSetList(env), encryptionSetShow(env), encryptionSetRotate(env),
		encryptionSetDelete(env))
	return cmd
}

func encryptionSetCreate(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "create NAME",
		Short:   "Create an encryption set",
		Args:    cobra.ExactArgs(1),
		Example: "  loggia encryption-set create prod --key images",
	}

	var set arm.EncryptionSet
	f := cmd.Flags()
	key := f.String("key", "", "name of the key in each region's key provider (default: NAME)")
	f.StringVar(&set.Location, "location", "", "region that generates the data key (default: the region of the node)")
	f.BoolVar(&set.Properties.AutoRotate, "auto-rotate", false, "rewrap whenever a provider has a newer key version")
	tag := f.StringArray("tag", nil, "tag as KEY=VALUE; may be repeated")

	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		ctx := cmd.Context()
		ref, err := env.Conn.Scope.EncryptionSetRef(ctx, cl, args[0])
		if err != nil {
			return err
		}
		if err := set.SetKey(cmp.Or(*key, ref.Name)); err != nil {
			return err
		}
		if set.Tags, err = input.ParseTags(*tag); err != nil {
			return err
		}

		me, err := cl.Me(ctx)
		if err != nil {
			return err
		}
		set.Location = cmp.Or(set.Location, cl.AwayFrom(), me.Region)

		onlyNew := client.Precondition{OnlyNew: true}
		if ref.IsDefault() { // created on first use, as by publish
			if err := publish.IgnoreConflict(cl.ARM(ctx, client.ARMRequest{
				Method:     http.MethodPut,
				Path:       ref.GroupRef.Scope(),
				APIVersion: arm.ResourcesAPIVersion,
				Body:       arm.ResourceGroup{Location: set.Location},
				If:         onlyNew,
			}, nil)); err != nil {
				return err
			}
		}

		_, err = cl.ARM(ctx, client.ARMRequest{
			Method:     http.MethodPut,
			Path:       ref.Scope(),
			APIVersion: arm.EncryptionSetAPIVersion,
			Body:       set,
			If:         onlyNew,
		}, nil)
		if errors.Is(err, gallery.ErrPrecondition) {
			return &gallery.Error{
				Kind:     gallery.ErrConflict,
				Resource: ref.String(),
				Message:  "the encryption set already exists; change its key with loggia encryption-set rotate",
			}
		}
		if err != nil {
			return err
		}

		return waitForKeys(ctx, env, cl, ref.Scope())
	})
	return cmd
}

func encryptionSetList(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List encryption sets", Args: cobra.NoArgs, Example: "  loggia encryption-set list"}
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
		parent, err := env.Conn.Scope.GroupID(cmd.Context(), cl)
		if err != nil {
			return err
		}
		if env.Conn.Scope.ResourceGroup == "" {
			parent, _, _ = strings.Cut(parent, "/resourceGroups/")
		}
		sets, err := client.ARMList[arm.EncryptionSet](cmd.Context(), cl,
			client.ARMRequest{Path: parent + "/providers/" + gallery.EncryptionSetType, APIVersion: arm.EncryptionSetAPIVersion})
		return output.PrintAll(env.UI, encryptionSetTable, sets, err)
	})
	return cmd
}

func encryptionSetShow(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "show NAME",
		Short:   "Show the state of an encryption set's key in each region",
		Args:    cobra.ExactArgs(1),
		Example: "  loggia encryption-set show prod",
	}
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		set, err := env.Conn.Scope.GetEncryptionSet(cmd.Context(), cl, args[0])
		return output.PrintOne(env.UI, encryptionSetTable, set, err)
	})
	return cmd
}

func encryptionSetRotate(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rotate NAME",
		Short: "Rewrap the data keys with the newest key version",
		Args:  cobra.ExactArgs(1),
		Long: `Rewrap the set's data keys with the newest key version of each region's provider. No pack is rewritten.

Add the new version first: append a line to the region's key file, or rotate the key in Vault.`,
		Example: "  vault write -f transit/keys/prod/rotate\n  loggia encryption-set rotate prod",
	}
	key := cmd.Flags().String("key", "", "switch to the key with this name")
	auto := cmd.Flags().Bool("auto-rotate", false, "turn automatic rewrapping on or off (default: unchanged)")
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		ctx := cmd.Context()
		found, err := env.Conn.Scope.GetEncryptionSet(ctx, cl, args[0])
		if err != nil {
			return err
		}
		err = conditional.Retry(func() error {
			request := client.ARMRequest{Path: found.ID, APIVersion: arm.EncryptionSetAPIVersion}
			var set arm.EncryptionSet
			stored, err := cl.ARM(ctx, request, &set)
			if err != nil {
				return err
			}
			patch := arm.EncryptionSet{Properties: set.Properties}
			if err := patch.SetKey(cmp.Or(*key, gallery.KeyName(set.Properties.ActiveKey.URL))); err != nil {
				return err
			}
			if cmd.Flags().Changed("auto-rotate") {
				patch.Properties.AutoRotate = *auto
			}
			request.Method = http.MethodPatch
			request.Body = patch
			request.If.IfMatch = stored.ETag
			_, err = cl.ARM(ctx, request, nil)
			return err
		})
		if err != nil {
			return err
		}
		return waitForKeys(ctx, env, cl, found.ID)
	})
	return cmd
}

func encryptionSetDelete(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "delete NAME",
		Short:   "Delete an unused encryption set and its data key",
		Args:    cobra.ExactArgs(1),
		Example: "  loggia encryption-set delete prod",
	}
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		set, err := env.Conn.Scope.GetEncryptionSet(cmd.Context(), cl, args[0])
		if err != nil {
			return err
		}
		_, err = cl.ARM(cmd.Context(),
			client.ARMRequest{Method: http.MethodDelete, Path: set.ID, APIVersion: arm.EncryptionSetAPIVersion}, nil)
		return err
	})
	return cmd
}

// waitForKeys prints the set once every region has wrapped its data keys or failed to.
func waitForKeys(ctx context.Context, env *cli.Env, cl *client.Client, id string) error {
	done := progress.Waiting(env.UI.Err, "waiting for the regions' keys")
	defer done()
	for deadline := time.Now().Add(arm.KeyWaitTimeout); ; {
		set, err := env.Conn.Scope.GetEncryptionSet(ctx, cl, id)
		if err != nil {
			return err
		}
		var failure error
		pending := false
		for _, k := range set.Properties.DataKeys {
			pending = pending || k.State == "Pending"
			if k.State != "Ready" {
				failure = &gallery.Error{
					Kind: gallery.ErrKeyUnavailable,
					Message: "the set is saved and the regions keep trying, but " +
						cmp.Or(k.Message, "region "+k.Region+" has not responded"),
				}
			}
		}
		if !pending || time.Now().After(deadline) {
			done()
			return errors.Join(env.UI.Print(set, encryptionSetTable(set)), failure)
		}
		if err := backoff.Sleep(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
}

func encryptionSetTable(sets ...arm.EncryptionSet) output.Table {
	t := output.Table{Head: []string{"GROUP", "SET", "KEY", "REGION", "DATA KEY OF", "KEY VERSION", "STATE"}}
	for _, s := range sets {
		ref, _ := gallery.ParseEncryptionSetID("id", s.ID) // only for display
		key := gallery.KeyName(s.Properties.ActiveKey.URL)
		if len(s.Properties.DataKeys) == 0 {
			t.Add(string(ref.Group), s.Name, key, "-", "-", "-", "Unused")
		}
		for _, k := range s.Properties.DataKeys {
			t.Add(string(ref.Group), s.Name, key, k.Region, describe.LastSegment(k.Owner), cmp.Or(k.KeyVersion, "-"),
				strings.TrimSuffix(k.State+": "+k.Message, ": "))
		}
	}
	return t
}
