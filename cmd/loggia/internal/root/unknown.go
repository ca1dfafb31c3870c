package root

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"loggia/internal/clierr"
)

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
	parent.SuggestionsMinimumDistance = 2
	aboutReleases := !parent.HasParent() || slices.Contains([]string{"gallery", "image", "version", "channel"}, parent.Name())
	if command := releaseVerbs[strings.ToLower(name)]; command != "" && aboutReleases {
		next = fmt.Sprintf("did you mean %s %s?", parent.Root().Name(), command)
	} else if similar := parent.SuggestionsFor(name); len(similar) > 0 {
		next = fmt.Sprintf("did you mean %s?", strings.Join(similar, " or "))
	}
	return clierr.Usagef("unknown command %.80q for %q; %s", name, parent.CommandPath(), next)
}

// flagError blames an unknown subcommand, if one comes first, for a flag that cmd does not have.
func flagError(cmd *cobra.Command, err error) error {
	if args := cmd.Flags().Args(); cmd.HasSubCommands() && len(args) > 0 {
		return unknownCommand(cmd, args[0])
	}
	return clierr.Usage(err)
}
