package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"loggia/api/client"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/gallery"
	"loggia/internal/printable"
)

// targetUsage is the optional argument of commands that work on any scope.
const targetUsage = "[GALLERY[/IMAGE[/VERSION]]]"

func addScopeFlag(flags *pflag.FlagSet) {
	flags.String("scope", "", "the scope as GALLERY[/IMAGE[/VERSION]] or an ARM id, for example that of a snapshot")
}

// targetScope returns the id given by --scope, the argument, the resource group or the subscription, in that order.
func (s *scope) targetScope(cmd *cobra.Command, cl *client.Client, args []string) (string, error) {
	ctx := cmd.Context()
	switch id := changedText(cmd, "scope"); {
	case id != nil && len(args) > 0:
		return "", clierr.Usagef("--scope: %.100q: excludes a gallery argument", *id)
	case id != nil:
		scope, err := s.idOfScope(ctx, cl, *id)
		return strings.TrimRight(scope, "/"), err
	case len(args) > 0:
		return s.idOfTarget(ctx, cl, args[0])
	case s.resourceGroup != "":
		return s.groupID(ctx, cl)
	}
	sub, err := cl.SubscriptionID(ctx)
	return sub.Scope(), err
}

// idOfScope converts the value of a --scope flag, which is an ARM id or a short name.
func (s *scope) idOfScope(ctx context.Context, cl *client.Client, value string) (string, error) {
	if strings.HasPrefix(value, "/") {
		return value, nil
	}
	id, err := s.idOfTarget(ctx, cl, value)
	if err != nil {
		return "", fmt.Errorf("--scope %.100q: %w", value, err)
	}
	return id, nil
}

// warnOfMissingScope catches a typo in the scope of a role, which the cluster accepts: the resource may be created later.
func (c *cli) warnOfMissingScope(ctx context.Context, cl *client.Client, id string) {
	apiVersion := resourcesAPIVersion
	if strings.Contains(strings.ToLower(id), "/providers/microsoft.compute/galleries/") {
		apiVersion = sharingAPIVersion
	} else if strings.Contains(strings.ToLower(id), "/providers/") {
		apiVersion = encryptionSetAPIVersion // also of disks and snapshots
	}
	if strings.Trim(id, "/") == "" {
		return
	}
	if _, err := cl.ARM(ctx, client.ARMRequest{Path: id, APIVersion: apiVersion}, nil); !errors.Is(err, gallery.ErrNotFound) {
		return
	}
	warning := fmt.Sprintf("warning: the scope %s does not exist; the role applies once it is created", id)
	if name, _, err := parseResourceID(id); err == nil {
		warning += didYouMean(ctx, cl, name)
	}
	fmt.Fprintln(c.err, printable.Line(warning))
}

// idOfTarget converts a short name. A gallery that is deleted or unreadable is taken to be in the selected resource group.
func (s *scope) idOfTarget(ctx context.Context, cl *client.Client, name string) (string, error) {
	parts, err := names(name, min(strings.Count(name, "/")+1, 3))
	if err != nil {
		return "", err
	}
	g, err := cl.Gallery(ctx, parts[0])
	id := g.ID
	if errors.Is(err, gallery.ErrNotFound) || errors.Is(err, gallery.ErrForbidden) {
		id, err = s.groupID(ctx, cl)
		id += "/providers/Microsoft.Compute/galleries/" + parts[0]
	}
	if len(parts) > 1 {
		id += strings.Replace("/images/"+parts[1], "/images/@", "/applications/", 1)
	}
	if len(parts) > 2 {
		id += "/versions/" + parts[2]
		if _, invalid := gallery.ParseVersion(parts[2]); invalid != nil {
			return "", invalid
		}
	}
	return id, err
}

// shortResource abbreviates an ARM id for a table.
func shortResource(id string) string {
	if name, _, err := parseResourceID(id); err == nil {
		return name
	}
	if i := strings.LastIndex(id, "/providers/"); i >= 0 {
		if _, name, found := strings.Cut(id[i+len("/providers/"):], "/"); found {
			return strings.TrimSpace(shortResource(id[:i]) + " " + name)
		}
	}
	if i := strings.Index(id, "/resourceGroups/"); i >= 0 {
		return id[i+1:]
	}
	return id
}

// checkChoice accepts an empty value or one of the choices, in any case.
func checkChoice(flag, value string, choices ...string) error {
	if value == "" || slices.ContainsFunc(choices, func(c string) bool { return strings.EqualFold(c, value) }) {
		return nil
	}
	return clierr.Usagef("--%s: %.64q: must be one of %s", flag, value, strings.Join(choices, ", "))
}
