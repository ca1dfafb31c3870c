package root

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"loggia/cmd/loggia/internal/input"
	"loggia/internal/clierr"
	"loggia/internal/printable"
)

// wrapArgs turns invalid arguments and unknown subcommands into usage errors.
func wrapArgs(cmd *cobra.Command) {
	if cmd.HasSubCommands() && !cmd.Runnable() {
		cmd.Args = cobra.ArbitraryArgs
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return unknownCommand(cmd, args[0])
			}
			return cmd.Help()
		}
	}
	if check := cmd.Args; check != nil {
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			err := check(cmd, args)
			switch {
			case err == nil:
				return nil
			case cmd.HasSubCommands() && len(args) > 0 && len(input.Placeholders(cmd)) == 0:
				return unknownCommand(cmd, args[0])
			}
			return clierr.Usagef("%w\nUsage: %s", explainArgumentCount(cmd, len(args), err), cmd.UseLine())
		}
	}
	for _, sub := range cmd.Commands() {
		wrapArgs(sub)
	}
}

// explainArgumentCount names the missing arguments of a command that has refused count arguments, or says that there are
// too many. It prints none of them, since one may be a secret. If the count fits the usage line, it returns refusal.
func explainArgumentCount(cmd *cobra.Command, count int, refusal error) error {
	forms := input.Placeholders(cmd)
	required := slices.DeleteFunc(slices.Clone(forms), func(form string) bool { return strings.HasPrefix(form, "[") })
	switch {
	case count < len(required):
		return fmt.Errorf("missing %s", strings.ReplaceAll(strings.Join(required[count:], " and "), "...", ""))
	case count <= len(forms) || strings.Contains(cmd.Use, "..."):
		return refusal
	case len(forms) == 0:
		return fmt.Errorf("%s takes no arguments, only flags", cmd.CommandPath())
	}
	return fmt.Errorf("too many arguments: %s takes %s and got %d; quote a value that contains spaces",
		cmd.CommandPath(), printable.Count(len(forms), "argument"), count)
}

// releaseVerbs are words that other tools use for the steps of a release, with the command that does each here.
var releaseVerbs = map[string]string{
	"push":     "publish FILE GALLERY/IMAGE/VERSION",
	"promote":  "channel set GALLERY/IMAGE/CHANNEL VERSION",
	"release":  "channel set GALLERY/IMAGE/CHANNEL VERSION",
	"rollback": "channel rollback GALLERY/IMAGE/CHANNEL",
	"revoke":   "version revoke GALLERY/IMAGE/VERSION --reason TEXT",
	"download": "pull GALLERY/IMAGE/VERSION -o FILE",
}

// unknownCommand is the error for a subcommand that parent does not have.
func unknownCommand(parent *cobra.Command, name string) error {
	next := fmt.Sprintf("see %s --help", parent.CommandPath())
	parent.SuggestionsMinimumDistance = min(2, len(name)/2) // any two short words are 2 edits apart
	namesakes := commandsNamed(parent.Root(), strings.ToLower(name))
	aboutReleases := !parent.HasParent() || slices.Contains([]string{"gallery", "image", "version", "channel"}, parent.Name())
	if command := releaseVerbs[strings.ToLower(name)]; command != "" && aboutReleases {
		next = fmt.Sprintf("did you mean %s %s?", parent.Root().Name(), command)
	} else if similar := parent.SuggestionsFor(name); len(similar) > 0 && (parent.HasParent() || len(namesakes) == 0) {
		next = fmt.Sprintf("did you mean %s?", strings.Join(similar, " or "))
	} else if len(namesakes) > 0 && len(namesakes) <= maxNamesakes {
		next = fmt.Sprintf("did you mean %s?", strings.Join(namesakes, " or "))
	} else if !parent.HasParent() && explainTopic(io.Discard, parent, []string{name}) {
		next = fmt.Sprintf("see %s help %.80s", parent.Name(), name)
	}
	return clierr.Usagef("unknown command %.80q for %q; %s", name, parent.CommandPath(), next)
}

// maxNamesakes is how many commands of other groups an error suggests. A common verb, such as create, has more.
const maxNamesakes = 3

// commandsNamed returns the paths of the commands at any depth below parent that have a name or an alias.
func commandsNamed(parent *cobra.Command, name string) (paths []string) {
	for _, cmd := range parent.Commands() {
		if cmd.Hidden {
			continue
		}
		if cmd.Name() == name || cmd.HasAlias(name) {
			paths = append(paths, cmd.CommandPath())
		}
		paths = append(paths, commandsNamed(cmd, name)...)
	}
	return paths
}

// flagError turns a flag parsing error into a usage error. If an unknown subcommand comes before the flag, it reports
// that subcommand instead, since the flag was probably meant for it.
func flagError(cmd *cobra.Command, err error) error {
	if args := cmd.Flags().Args(); cmd.HasSubCommands() && len(args) > 0 {
		return unknownCommand(cmd, args[0])
	}
	return clierr.Usage(err)
}
