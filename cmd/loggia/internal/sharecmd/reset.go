package sharecmd

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/describe"
	"loggia/gallery"
)

func shareReset(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "reset GALLERY",
		Short: "Stop sharing a gallery; role assignments and private feeds are kept",
		Long: `Remove a gallery's recipients and its public name. Role assignments and private feeds are kept.
While anyone can read the gallery through an anonymous feed, the command changes nothing and exits with 5.`,
		Args:    cobra.ExactArgs(1),
		Example: "  loggia share reset prod",
	}
	keepFeeds := cmd.Flags().Bool("keep-feeds", false, "reset the sharing although anonymous feeds keep serving the gallery to anyone")
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		g, err := findGallery(cmd.Context(), env, cl, args[0])
		if err != nil {
			return err
		}
		var feeds []v1.Feed
		if !*keepFeeds {
			feeds, err = describe.GalleryFeeds(cmd.Context(), cl, g.id)
			if err != nil {
				return fmt.Errorf("cannot check for anonymous feeds, which --keep-feeds skips: %w", err)
			}
		}
		if err := checkNotAnonymous(args[0], feeds); err != nil {
			return err
		}
		if err := g.update(cmd.Context(), env.UI, cl, sharingUpdate{Operation: gallery.ShareReset}); err != nil {
			return err
		}
		for _, line := range describe.FeedLines(feeds) {
			env.UI.Warnf("the gallery is still served by the feed %s; see loggia feed delete", line)
		}
		return nil
	})
	return cmd
}

func checkNotAnonymous(name string, feeds []v1.Feed) error {
	var open []string
	for _, f := range feeds {
		if f.Anonymous {
			open = append(open, f.Name)
		}
	}
	if len(open) == 0 {
		return nil
	}
	message := fmt.Sprintf("the sharing of %s was not reset, because anyone could still read it through its anonymous feeds: %s; "+
		"remove each with loggia feed delete, or pass --keep-feeds", name, strings.Join(open, ", "))
	return &gallery.Error{Kind: gallery.ErrConflict, Message: message}
}
