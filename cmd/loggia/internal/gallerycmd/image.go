package gallerycmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/connection"
	"loggia/cmd/loggia/workflow/param"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/printable"
)

func Image(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "image", Short: "Manage image definitions"}
	cmd.AddCommand(
		&cobra.Command{
			Use:   "list GALLERY",
			Short: "List the image definitions of a gallery",
			Args:  cobra.ExactArgs(1),
			RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
				l, err := cl.Images(cmd.Context(), args[0])
				return output.PrintAll(env.UI, imageTable, l.Value, err)
			}),
		},
		&cobra.Command{
			Use:   "show GALLERY/IMAGE",
			Short: "Show an image definition",
			Args:  cobra.ExactArgs(1),
			RunE: env.CallWithName(2, func(cmd *cobra.Command, cl *client.Client, n []string) error {
				i, err := cl.Image(cmd.Context(), n[0], n[1])
				if err != nil {
					return err
				}
				return env.UI.Print(i, describe.DefinitionDetails(i))
			}),
		},
		imageCreate(env), DefinitionUpdate(env, "image", param.SplitName),
		DefinitionDelete(env, "delete GALLERY/IMAGE", "Delete an image definition", param.SplitName),
	)
	return cmd
}

func imageCreate(env *cli.Env) *cobra.Command {
	var i v1.Image
	var onlyNew bool
	cmd := &cobra.Command{
		Use:   "create GALLERY/IMAGE",
		Short: "Create or change an image definition",
		Args:  cobra.ExactArgs(1),
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			n, err := param.SplitName(args[0], 2)
			if err != nil {
				return err
			}
			i.Gallery = n[0]
			i.Name = n[1]
			if i.Tags, err = input.InitialTags(cmd); err != nil {
				return err
			}
			publish.Identify(&i)

			var p v1.ImagePatch
			if err := changedDefaults(env.Conn, cmd, cl, &p); err != nil {
				return err
			}
			i.DefaultEncryptionSet = p.DefaultEncryptionSet
			i.RequireEncryption = p.RequireEncryption
			if p.DefaultRegions != nil {
				i.DefaultRegions = *p.DefaultRegions
			}

			made, err := cl.PutImage(cmd.Context(), i, client.Precondition{OnlyNew: true})
			if errors.Is(err, gallery.ErrPrecondition) && !onlyNew {
				return PatchDefinition(env, cmd, cl, n, UpdateFlags{})
			}
			if err != nil {
				return err
			}
			return env.UI.Print(made, describe.DefinitionDetails(made))
		}),
	}

	f := cmd.Flags()
	f.StringVar(&i.Location, "location", "", "home region (default: the gallery's)")
	f.StringVar(&i.OSType, "os-type", "Linux", "Linux or Windows")
	f.StringVar(&i.OSState, "os-state", "Generalized", "Generalized or Specialized")
	f.StringVar(&i.Publisher, "publisher", "", "publisher (default: the gallery's name)")
	f.StringVar(&i.Offer, "offer", "", "offer (default: the first 64 characters of the image name)")
	f.StringVar(&i.SKU, "sku", "",
		"SKU (default: the rest of the image name, or \"default\"); publisher, offer and SKU must be unique in a gallery")
	f.StringVar(&i.HyperVGeneration, "generation", "V2", "Hyper-V generation: V1 or V2")
	f.StringVar(&i.Architecture, "architecture", "x64", "x64 or Arm64")
	f.StringVar(&i.Description, "description", "", "free-text description")
	input.AddTagFlags(cmd)
	f.BoolVar(&onlyNew, "only-new", false, "fail if it exists (exit 5)")
	addDefaultsFlags(cmd)
	return cmd
}

func imageTable(list ...v1.Image) output.Table {
	t := output.Table{Head: []string{"IMAGE", "OS", "STATE", "GENERATION", "ARCHITECTURE", "PUBLISHER/OFFER/SKU", "UPDATED"}}
	for _, i := range list {
		t.Add(i.Gallery+"/"+i.Name, i.OSType, i.OSState, i.HyperVGeneration, i.Architecture,
			i.Publisher+"/"+i.Offer+"/"+i.SKU, printable.Time(i.Updated))
	}
	if slices.ContainsFunc(list, func(i v1.Image) bool { return describe.DefaultsText(i) != "" }) {
		t.Head = append(t.Head, "DEFAULTS")
		for n, i := range list {
			t.Rows[n] = append(t.Rows[n], printable.Dash(describe.DefaultsText(i)))
		}
	}
	return t
}

func addDefaultsFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringSlice("default-regions", nil, "target regions of new versions without --regions, as REGION[=COUNT[=CLASS]],..., or none")
	f.String("default-encryption-set", "", "encryption set (name or resource id) of new versions without --encryption-set, or none")
	f.Bool("require-encryption", false, "refuse new and restored versions that are not encrypted, in every API (=false allows them)")
}

// changedDefaults adds the flags of addDefaultsFlags that the user gave to a patch.
func changedDefaults(conn *connection.Settings, cmd *cobra.Command, cl *client.Client, p *v1.ImagePatch) error {
	f := cmd.Flags()
	if list, _ := f.GetStringSlice("default-regions"); f.Changed("default-regions") {
		regions, err := param.ParseRegions(list)
		switch {
		case err != nil:
			return clierr.Usage(errors.New(strings.Replace(err.Error(), "--regions", "--default-regions", 1)))
		case len(list) == 1 && list[0] == "none":
			regions = regions[:0]
		}
		p.DefaultRegions = &regions
	}
	if name := input.ChangedText(cmd, "default-encryption-set"); name != nil && *name == "none" {
		p.DefaultEncryptionSet = new("")
	} else if name != nil {
		set, err := conn.Scope.GetEncryptionSet(cmd.Context(), cl, *name)
		if err != nil {
			return fmt.Errorf("--default-encryption-set: %w", err)
		}
		p.DefaultEncryptionSet = &set.ID
	}
	if require, _ := f.GetBool("require-encryption"); f.Changed("require-encryption") {
		p.RequireEncryption = &require
	}
	return nil
}

// warnOfPlaintext names the existing versions that a new encryption requirement does not cover.
func warnOfPlaintext(ctx context.Context, ui *output.Printer, cl *client.Client, i v1.Image) {
	versions, _ := cl.Versions(ctx, i.Gallery, i.Name) // the caller may not be allowed to list them
	var plain []string
	for _, v := range versions.Value {
		if !v.Encrypted {
			plain = append(plain, v.Name)
		}
	}
	if n := len(plain); n > 5 {
		plain = append(plain[:5], fmt.Sprintf("and %d more", n-5))
	}
	if len(plain) > 0 {
		fmt.Fprintf(ui.Err, "warning: existing versions stay unencrypted: %s\n", strings.Join(plain, ", "))
	}
}

// UpdateFlags are the flags that the update commands of galleries and definitions share.
type UpdateFlags struct {
	ifMatch string
	dryRun  bool // only for galleries
}

func (u *UpdateFlags) add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.String("description", "", `new description; "" removes it`)
	input.AddTagFlags(cmd)
	f.StringVar(&u.ifMatch, "if-match", "", "update only if the etag still has this value (else exit 5)")
}

// DefinitionUpdate returns the update command of the parent command "image" or "app".
func DefinitionUpdate(env *cli.Env, parent string, parse func(arg string, parts int) ([]string, error)) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "update GALLERY/" + strings.ToUpper(parent),
		Short:   "Change the given settings of a definition",
		Args:    cobra.ExactArgs(1),
		Example: "  loggia " + parent + ` update prod/web --description "Web server"`,
	}
	var u UpdateFlags
	u.add(cmd)
	cmd.Flags().String("end-of-life", "", "a date, an RFC 3339 time, or none")
	if parent == "image" {
		addDefaultsFlags(cmd)
		cmd.Example += "\n  loggia image update prod/web --default-regions west,east=2 --default-encryption-set prod --require-encryption"
	}
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		n, err := parse(args[0], 2)
		if err != nil {
			return err
		}
		return PatchDefinition(env, cmd, cl, n, u)
	})
	return cmd
}

// PatchDefinition sends the flags that the user gave and prints the definition.
func PatchDefinition(env *cli.Env, cmd *cobra.Command, cl *client.Client, n []string, u UpdateFlags) (err error) {
	p := v1.ImagePatch{
		Description:      input.ChangedText(cmd, "description"),
		Location:         input.ChangedText(cmd, "location"),
		OSType:           input.ChangedText(cmd, "os-type"),
		OSState:          input.ChangedText(cmd, "os-state"),
		Publisher:        input.ChangedText(cmd, "publisher"),
		Offer:            input.ChangedText(cmd, "offer"),
		SKU:              input.ChangedText(cmd, "sku"),
		HyperVGeneration: input.ChangedText(cmd, "generation"),
		Architecture:     input.ChangedText(cmd, "architecture"),
	}

	edit, err := input.TagEdit(cmd)
	if err != nil {
		return err
	}
	if p.EndOfLife, err = input.ChangedEndOfLife(cmd); err != nil {
		return err
	}
	if err := changedDefaults(env.Conn, cmd, cl, &p); err != nil {
		return err
	}

	var i v1.Image
	err = edit.Write(u.ifMatch, func() (map[string]string, string, error) {
		current, err := cl.Image(cmd.Context(), n[0], n[1])
		return current.Tags, current.ETag, err
	}, func(tags *map[string]string, ifMatch string) (err error) {
		p.Tags = tags
		i, err = cl.PatchImage(cmd.Context(), n[0], n[1], p, client.Precondition{IfMatch: ifMatch})
		return err
	})
	if err != nil {
		return err
	}

	if p.RequireEncryption != nil && *p.RequireEncryption {
		warnOfPlaintext(cmd.Context(), env.UI, cl, i)
	}
	return env.UI.Print(i, describe.DefinitionDetails(i))
}
