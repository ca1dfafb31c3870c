package input

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"loggia/api/client"
	"loggia/cmd/loggia/workflow/arm"
	"loggia/gallery"
	"loggia/internal/clierr"
)

// ResolveIDs replaces ARM resource ids in args by short names and takes the scope from them.
// It looks at the arguments that the command's usage line calls GALLERY or GALLERY/....
func ResolveIDs(s *arm.Scope, cmd *cobra.Command, args []string) error {
	placeholders := strings.Fields(cmd.Use)[1:]
	// The app commands resolve their further arguments themselves, each in its own scope.
	repeats := func(form string) bool { return strings.Contains(form, "...") && !strings.Contains(form, "APP") }
	for n := len(placeholders); n > 0 && n < len(args) && repeats(placeholders[n-1]); n++ {
		placeholders = append(placeholders, placeholders[n-1])
	}

	for i, arg := range args[:min(len(args), len(placeholders))] {
		args[i] = ShortSharedName(arg, placeholders[i])
		if !strings.Contains(placeholders[i], "GALLERY") || !arm.IsResourceID(arg) {
			continue
		}

		name, of, err := arm.ParseResourceID(arg)
		if err != nil {
			return err
		}
		if cmd.Flags().Changed("subscription") && !strings.EqualFold(s.Subscription, of.Subscription) ||
			cmd.Flags().Changed("resource-group") && !strings.EqualFold(s.ResourceGroup, of.ResourceGroup) {
			return clierr.Usagef("%q includes its subscription and resource group; omit --subscription and --resource-group", arg)
		}
		if form := strings.Trim(placeholders[i], "[]"); !strings.Contains(form, "[") &&
			strings.Count(form, "/") != strings.Count(name, "/") {
			return clierr.Usagef("%q is the id of %s, but the command takes %s", arg, name, form)
		}
		if i > 0 && repeats(placeholders[i-1]) &&
			!(strings.EqualFold(s.Subscription, of.Subscription) && strings.EqualFold(s.ResourceGroup, of.ResourceGroup)) {
			return clierr.Usagef("%q would change the scope of the arguments before it; use one command for each", arg)
		}

		args[i] = name
		*s = of
	}
	return nil
}

func AddScopeFlag(flags *pflag.FlagSet) {
	flags.String("scope", "", "the scope as GALLERY[/IMAGE[/VERSION]] or an ARM id, for example that of a snapshot")
}

// TargetID returns the id given by --scope, the argument, the resource group or the subscription, in that order.
func TargetID(s *arm.Scope, cmd *cobra.Command, cl *client.Client, args []string) (string, error) {
	ctx := cmd.Context()
	switch id := ChangedText(cmd, "scope"); {
	case id != nil && len(args) > 0:
		return "", clierr.Usagef("--scope: %.100q: excludes a gallery argument", *id)
	case id != nil:
		scope, err := s.IDOfScope(ctx, cl, *id)
		return strings.TrimRight(scope, "/"), err
	case len(args) > 0:
		return s.IDOfName(ctx, cl, args[0])
	case s.ResourceGroup != "":
		return s.GroupID(ctx, cl)
	}
	sub, err := cl.SubscriptionID(ctx)
	return sub.Scope(), err
}

// DiagnosticRequest addresses the setting named by the argument, or the collection if there is none.
func DiagnosticRequest(cmd *cobra.Command, cl *client.Client, method string, args []string) (client.ARMRequest, error) {
	r := client.ARMRequest{Method: method, Path: "/providers/" + gallery.DiagnosticSettingType, APIVersion: "2021-05-01-preview"}
	if len(args) > 0 {
		if err := gallery.CheckExtensionName(args[0]); err != nil {
			return r, err
		}
		r.Path += "/" + args[0]
	}
	if whole, _ := cmd.Flags().GetBool("cluster"); whole {
		return r, nil
	}
	sub, err := cl.SubscriptionID(cmd.Context())
	r.Path = sub.Scope() + r.Path
	return r, err
}
