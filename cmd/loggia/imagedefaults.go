package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/clierr"
)

func addDefaultsFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringSlice("default-regions", nil, "target regions of new versions without --regions, as REGION[=COUNT[=CLASS]],..., or none")
	f.String("default-encryption-set", "", "encryption set (name or resource id) of new versions without --encryption-set, or none")
	f.Bool("require-encryption", false, "refuse new and restored versions that are not encrypted, in every API (=false allows them)")
}

// changedDefaults adds the flags of addDefaultsFlags that the user gave to a patch.
func (c galleryCommands) changedDefaults(cmd *cobra.Command, cl *client.Client, p *v1.ImagePatch) error {
	f := cmd.Flags()
	if list, _ := f.GetStringSlice("default-regions"); f.Changed("default-regions") {
		regions, err := targets(list)
		switch {
		case err != nil:
			return clierr.Usage(errors.New(strings.Replace(err.Error(), "--regions", "--default-regions", 1)))
		case len(list) == 0:
			return clierr.Usagef("--default-regions: name at least one region, or none to remove the default")
		case len(list) == 1 && list[0] == "none":
			regions = regions[:0]
		}
		p.DefaultRegions = &regions
	}
	if name := changedText(cmd, "default-encryption-set"); name != nil && *name == "none" {
		p.DefaultEncryptionSet = new("")
	} else if name != nil {
		set, err := c.scope.getEncryptionSet(cmd.Context(), cl, *name)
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
func (c galleryCommands) warnOfPlaintext(ctx context.Context, cl *client.Client, i v1.Image) {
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
		fmt.Fprintf(c.err, "warning: existing versions stay unencrypted: %s\n", strings.Join(plain, ", "))
	}
}

// defaultsText describes an image's defaults for a table, or returns "".
func defaultsText(i v1.Image) string {
	var parts []string
	if len(i.DefaultRegions) > 0 {
		parts = append(parts, "regions "+targetText(i.DefaultRegions))
	}
	if id := i.DefaultEncryptionSet; id != nil {
		parts = append(parts, "encryption set "+lastSegment(*id))
	}
	if i.RequireEncryption != nil && *i.RequireEncryption {
		parts = append(parts, "encryption required")
	}
	return strings.Join(parts, "; ")
}
