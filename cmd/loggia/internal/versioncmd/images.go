package versioncmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/arm"
	"loggia/cmd/loggia/workflow/param"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/printable"
)

// maxListRequests limits the concurrent requests of a list that covers many images.
const maxListRequests = 8

const imagesHelp = `With GALLERY, it covers the gallery's images and applications. Without an argument, it covers the subscription's
galleries that you may read, and the galleries that are shared directly with you.`

// imageSet is what the argument [GALLERY[/IMAGE]] selects.
type imageSet struct {
	gallery, image string // empty: all
	withShared     bool   // all galleries include the directly shared ones
	withoutApps    bool
}

func parseImageSet(env *cli.Env, args []string) (imageSet, error) {
	if len(args) == 0 {
		return imageSet{withShared: env.Conn.Scope.ResourceGroup == ""}, nil
	}
	n, err := param.SplitName(args[0], min(strings.Count(args[0], "/")+1, 2))
	if err != nil {
		return imageSet{}, clierr.Usagef("%.200q: must be GALLERY or GALLERY/IMAGE, with no empty part", args[0])
	}
	return imageSet{gallery: n[0], image: strings.Join(n[1:], "")}, nil
}

// listEach joins what list returns for each image of the set, in the order of their names.
func listEach[T any](ctx context.Context, ui *output.Printer, cl *client.Client, set imageSet,
	list func(ctx context.Context, galleryName, image string) ([]T, error)) ([]T, error) {
	if set.image != "" {
		return list(ctx, set.gallery, set.image)
	}
	images, err := set.images(ctx, ui, cl)
	if err != nil {
		return nil, err
	}
	names := make([]string, len(images))
	for n, i := range images {
		names[n] = i.Gallery + "/" + i.Name
	}
	return gather(ctx, ui, names, func(ctx context.Context, n int) ([]T, error) {
		return list(ctx, images[n].Gallery, images[n].Name)
	})
}

// gather calls list with the index of each name, concurrently, and joins the results in order. It leaves out what was
// deleted meanwhile, and warns of what the caller may not read.
func gather[T any](ctx context.Context, ui *output.Printer, names []string,
	list func(ctx context.Context, n int) ([]T, error)) ([]T, error) {
	results := make([][]T, len(names))
	denied := make([]string, len(names))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxListRequests)
	for n, name := range names {
		group.Go(func() error {
			switch items, err := list(ctx, n); {
			case err == nil:
				results[n] = items
			case errors.Is(err, gallery.ErrForbidden):
				denied[n] = name
			case !errors.Is(err, gallery.ErrNotFound):
				return fmt.Errorf("%s: %w", name, err)
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	denied = slices.DeleteFunc(denied, func(name string) bool { return name == "" })
	if len(denied) > 0 {
		ui.Warnf("not listed, because you may not read the contents: %s", printable.Abridge(denied, 5))
	}
	return append([]T{}, slices.Concat(results...)...), nil // never nil, which is null in JSON
}

func (s imageSet) images(ctx context.Context, ui *output.Printer, cl *client.Client) ([]v1.Image, error) {
	if s.gallery != "" {
		return s.definitions(ctx, cl, s.gallery)
	}
	names, err := s.galleries(ctx, cl)
	if err != nil {
		return nil, err
	}
	return gather(ctx, ui, names, func(ctx context.Context, n int) ([]v1.Image, error) {
		return s.definitions(ctx, cl, names[n])
	})
}

// galleries lists the subscription's galleries and then the shared ones. A caller may have access to only one kind.
func (s imageSet) galleries(ctx context.Context, cl *client.Client) (names []string, _ error) {
	own, err := cl.Galleries(ctx)
	if err != nil && !errors.Is(err, gallery.ErrForbidden) {
		return nil, err
	}

	listed := map[string]bool{} // by shared name, because a gallery may be shared with its own tenant
	for _, g := range own.Value {
		names = append(names, g.Name)
		if _, scope, err := arm.ParseResourceID(g.ID); err == nil {
			shared := gallery.SharedName{Kind: gallery.SharedDirect, Name: scope.Subscription + "-" + g.Name}
			listed[strings.ToLower(shared.String())] = true
		}
	}

	if s.withShared {
		catalog, err := cl.Catalog(ctx, gallery.SharedDirect, "")
		if err != nil && !errors.Is(err, gallery.ErrForbidden) {
			return nil, err
		}
		for _, i := range catalog.Value {
			if key := strings.ToLower(i.Gallery); !listed[key] {
				names = append(names, i.Gallery)
				listed[key] = true
			}
		}
	}

	if err != nil && len(names) == 0 {
		return nil, fmt.Errorf("%w; if you have a role on an image, name its gallery", err)
	}
	return names, nil
}

// definitions lists a gallery's images and applications. A caller may have access to only one kind.
func (s imageSet) definitions(ctx context.Context, cl *client.Client, galleryName string) ([]v1.Image, error) {
	images, err := cl.Images(ctx, galleryName)
	if _, shared := gallery.ParseSharedName(galleryName); shared || s.withoutApps || err != nil && !errors.Is(err, gallery.ErrForbidden) {
		return images.Value, err
	}
	apps, appsErr := cl.Applications(ctx, galleryName)
	if appsErr != nil && (err != nil || !errors.Is(appsErr, gallery.ErrForbidden)) {
		return nil, cmp.Or(err, appsErr)
	}
	return append(images.Value, apps.Value...), nil
}
