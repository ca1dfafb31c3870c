// Package complete proposes names and flag values: for shell completion, and after a typo.
package complete

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"loggia/api/client"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/connection"
	"loggia/gallery"
	"loggia/internal/printable"
)

// timeout is how long a shell waits for names from the cluster.
const timeout = 2 * time.Second

// source returns the completions of the text typed so far. A completion that ends with / can be continued. A failed
// request yields none, because completion has no way to show an error.
type source func(ctx context.Context, cl *client.Client, typed string) []string

// Register gives all commands completion by the placeholders of their usage lines and the names of their flags.
// A command's own ValidArgsFunction or flag completion takes precedence.
func Register(conn *connection.Settings, cmd *cobra.Command) {
	if cmd.ValidArgsFunction == nil && len(input.Placeholders(cmd)) > 0 {
		cmd.ValidArgsFunction = completeArgument(conn)
	}
	cmd.LocalFlags().VisitAll(func(flag *pflag.Flag) {
		if f := flagCompletion(conn, cmd, flag.Name); f != nil {
			_ = cmd.RegisterFlagCompletionFunc(flag.Name, f) // fails if the flag has its own
		}
	})
	for _, sub := range cmd.Commands() {
		Register(conn, sub)
	}
}

// FileForms are the placeholders of local paths.
var FileForms = []string{"FILE", "DIR", "PACKAGE", "BUNDLE"}

func completeArgument(conn *connection.Settings) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		forms := input.Placeholders(cmd)
		form := forms[min(len(args), len(forms)-1)]
		if len(args) >= len(forms) && !strings.HasSuffix(form, "...") {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		if slices.Contains(FileForms, strings.Trim(form, "[].")) ||
			strings.HasSuffix(form, "|FILE]") && strings.IndexAny(typed, "./~") == 0 {
			return nil, cobra.ShellCompDirectiveDefault
		}
		if words := ArgumentWords(conn, cmd, form, args); words != nil {
			return Propose(conn, words, typed)
		}
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
}

// ArgumentWords returns the source of an argument's values, or nil if only the user knows them.
func ArgumentWords(conn *connection.Settings, cmd *cobra.Command, form string, before []string) source {
	parent := cmd.Parent().Name()
	form = strings.TrimSuffix(form, "...")
	if strings.Contains(form, "GALLERY") {
		return pathFormOf(cmd, form).words
	}
	if cmd.Name() == "create" && len(before) == 0 { // a new name
		return nil
	}
	switch form = strings.Trim(form, "[]."); {
	case form == "SOURCE":
		return Path(3)
	case form == "VERSION" && len(before) > 0:
		return versionsOf(before[len(before)-1])
	case form == "SECRET" && len(before) > 0:
		return secretsOf(before[0])
	case form == "KEY-ID" && cmd.Name() != "add" && len(before) > 0:
		return keysOf(before[0])
	case form == "GROUP" && parent == "resource-group":
		return resourceGroupNames
	case form == "NAME" && cmd.Name() != "add":
		return namesOfKind(conn, cmd)
	}
	return map[string]source{
		"REGION": knownRegions, "REGION/NAME": storeNames, "NODE": nodeIDs, "ROLE": roleNames, "TOKEN": tokenNames, "QUOTA": quotaNames,
		"PRINCIPAL": principalNames(""), "GROUP": principalNames(gallery.KindGroup), "SUBSCRIPTION": subscriptionNames,
		"RECIPIENT": subscriptionNames,
	}[form]
}

// pathFormOf reads a placeholder such as GALLERY/APP[/VERSION].
func pathFormOf(cmd *cobra.Command, form string) pathForm {
	inner := strings.TrimPrefix(form, "[")
	required, _, _ := strings.Cut(inner, "[")
	p := pathForm{
		min:          strings.Count(required, "/") + 1,
		max:          strings.Count(form, "/") + 1,
		images:       true,
		apps:         cmd.Parent().Name() != "image",
		onlyChannels: strings.HasSuffix(form, "CHANNEL"),
	}
	p.alsoSlash = form == "[GALLERY[/IMAGE]]" || form == "GALLERY[/IMAGE]"
	if strings.Contains(form, "APP") {
		p.images = false
		p.bareApps = true
	}
	if slices.Contains([]string{"publish", "import", "copy"}, cmd.Name()) && p.max == 3 { // the version is new
		p.min = 2
		p.max = 2
		p.apps = p.bareApps
	}
	return p
}

// flagCompletion returns nil for a flag that the shell completes as a file.
func flagCompletion(conn *connection.Settings, cmd *cobra.Command, flag string) cobra.CompletionFunc {
	top, _, _ := strings.Cut(input.SubcommandPath(cmd), " ")
	fixed := FlagChoices(cmd, flag)
	sources := map[string]source{
		"regions": listOf(knownRegions), "default-regions": listOf(knownRegions), "region": knownRegions, "location": knownRegions,
		"add-region": knownRegions, "remove-region": knownRegions,
		"base": Path(3), "gallery": Path(1), "scope": pathForm{min: 1, max: 3, images: true, apps: true}.words,
		"principal": principalNames(""), "caller": principalNames(""), "tenant": tenantNames, "tenant-ids": listOf(tenantNames),
		"subscription": subscriptionNames, "subscription-ids": listOf(subscriptionNames), "resource-group": resourceGroupNames,
		"encryption-set": encryptionSetNames(conn), "default-encryption-set": encryptionSetNames(conn),
	}
	switch top {
	case cmd.Root().Name():
		if flag == "output" {
			fixed = output.Formats[:3]
		}
	case "limit", "region":
		maps.Copy(sources, map[string]source{"from": knownRegions, "to": knownRegions, "from-node": nodeIDs, "to-node": nodeIDs})
	case "server", "dev", "init", "config": // their regions are new names
		sources = nil
	}
	if fixed != nil {
		return cobra.FixedCompletions(fixed, cobra.ShellCompDirectiveNoFileComp)
	}
	if words := sources[flag]; words != nil {
		return With(conn, words)
	}
	return nil
}

// Propose returns the completions that begin with the typed text, or none if the cluster is unreachable.
func Propose(conn *connection.Settings, words source, typed string) ([]string, cobra.ShellCompDirective) {
	conn.NoRetry = true
	cl, err := conn.Client()
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	directive := cobra.ShellCompDirectiveNoFileComp
	var out []string
	for _, w := range words(ctx, cl, typed) {
		if !strings.HasPrefix(w, typed) || !safeForShell(w) {
			continue
		}
		out = append(out, w)
		if strings.HasSuffix(w, "/") {
			directive |= cobra.ShellCompDirectiveNoSpace
		}
	}
	return out, directive
}

// safeForShell rejects names that other users chose and that a completion script could expand or misread.
func safeForShell(word string) bool {
	return word != "" && !strings.HasPrefix(word, ":") && !strings.ContainsAny(word, "$`\\\"';&|<>(){}[]*?!~#") &&
		printable.Line(word) == word && !strings.Contains(word, "\t")
}

// With returns a completion function that offers the words of one source.
func With(conn *connection.Settings, words source) cobra.CompletionFunc {
	return func(_ *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
		return Propose(conn, words, typed)
	}
}

// First is With for a command's first argument. The others are completed by their placeholders.
func First(conn *connection.Settings, words source) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return completeArgument(conn)(cmd, args, typed)
		}
		return Propose(conn, words, typed)
	}
}
