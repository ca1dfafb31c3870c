package complete

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/workflow/lookup"
	"loggia/gallery"
)

// suggestTimeout bounds the requests that only improve a message.
const suggestTimeout = 2 * time.Second

// WithSuggestion adds a similar name to the error about a missing gallery, definition or channel in the arguments.
func WithSuggestion(cmd *cobra.Command, cl *client.Client, args []string, err error) error {
	if !errors.Is(err, gallery.ErrNotFound) || errors.Is(err, client.ErrOldNode) {
		return err
	}
	forms := input.Placeholders(cmd)
	for i, arg := range args[:min(len(args), len(forms))] {
		if !strings.Contains(forms[i], "GALLERY") {
			continue
		}
		if g, rest, ok := strings.Cut(arg, "/"); ok && strings.Contains(forms[i], "APP") {
			arg = g + "/@" + strings.TrimPrefix(rest, "@")
		}
		if hint := DidYouMean(cmd.Context(), cl, arg); hint != "" {
			return fmt.Errorf("%w%s", err, hint)
		}
	}
	return err
}

// DidYouMean returns the end of a message about GALLERY[/IMAGE[/VERSION]], or "" if nothing similar exists.
func DidYouMean(ctx context.Context, cl *client.Client, name string) string {
	ctx, cancel := context.WithTimeout(ctx, suggestTimeout)
	defer cancel()
	g, rest, _ := strings.Cut(name, "/")
	image, version, _ := strings.Cut(rest, "/")
	similar := lookup.Suggest(ctx, cl, g, image)
	if similar == "" {
		return didYouMeanChannel(ctx, cl, g, image, version)
	}
	kind := ""
	if isApp := strings.Contains(similar, "/@"); isApp && !strings.HasPrefix(image, "@") {
		kind = "the application "
	} else if !isApp && strings.HasPrefix(image, "@") {
		kind = "the image "
	}
	return fmt.Sprintf("; did you mean %s%s?", kind, strings.TrimSuffix(similar+"/"+version, "/"))
}

func didYouMeanChannel(ctx context.Context, cl *client.Client, galleryName, image, name string) string {
	if _, err := gallery.ParseChannelName(name); err != nil {
		return ""
	}
	existing, _ := ChannelNames(ctx, cl, galleryName, image) // an error only means no suggestion
	if similar := lookup.Nearest(name, append(existing, "latest")); similar != "" {
		return fmt.Sprintf("; did you mean %s/%s/%s?", galleryName, image, similar)
	}
	return ""
}

func ChannelNames(ctx context.Context, cl *client.Client, galleryName, image string) (names []string, _ error) {
	channels, err := cl.Channels(ctx, galleryName, image)
	for _, channel := range channels.Value {
		names = append(names, channel.Name)
	}
	return names, err
}
