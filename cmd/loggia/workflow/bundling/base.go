package bundling

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/gallery"
	"loggia/transfer/bundle"
)

// remoteBases opens the base of each disk in the cluster, or nil for a disk without one. A base is recognized by its
// root, whatever its name is. The versions that hold them become the bases of the upload.
func (b *Bundle) remoteBases(ctx context.Context, cl *client.Client, r *publish.Request, named *v1.Version) ([]*bundle.Source, error) {
	bases := make([]*bundle.Source, len(b.Disks))
	if b.Base == "" {
		return bases, nil
	}
	candidates, err := b.baseCandidates(ctx, cl, r.Version, named)
	if err != nil {
		return nil, err
	}

	for i, d := range b.Disks {
		if d.Base == nil {
			continue
		}

		why := "import that version first, or name a version with the same content with --base"
		if named != nil {
			why = fmt.Sprintf("--base %s has other content", nameOf(*named))
		}
		for _, v := range candidates {
			at := slices.IndexFunc(v.Disks, func(have v1.Disk) bool { return have.Root == d.Base.Root.String() })
			if at < 0 {
				continue
			}
			base, err := b.scratch.Remote(ctx, cl.Disk(v.Gallery, v.Image, v.Name, v.Disks[at].LUN), d.Base.Root)
			if unreadable(err) {
				why = fmt.Sprintf("%s has that content, but cannot be read here: %v", nameOf(v), err)
				continue
			} else if err != nil {
				return nil, fmt.Errorf("read the base %s: %w", nameOf(v), err)
			}

			if _, shared := gallery.ParseSharedName(v.Gallery); !shared && !slices.Contains(r.Bases, nameOf(v)) {
				r.Bases = append(r.Bases, nameOf(v))
			}
			bases[i] = base
			break
		}

		if bases[i] == nil {
			return nil, b.missingBase(d, why)
		}
	}
	return bases, nil
}

// baseCandidates returns the named version, or else the versions of the target's image and the one with the base's name.
func (b *Bundle) baseCandidates(ctx context.Context, cl *client.Client, target v1.Version, named *v1.Version) ([]v1.Version, error) {
	if named != nil {
		return []v1.Version{*named}, nil
	}
	list, err := cl.Versions(ctx, target.Gallery, target.Image)
	if err != nil && !unreadable(err) {
		return nil, err
	}
	n, _ := parseName(b.Base) // checked by parseDescription
	original, err := cl.Version(ctx, n.Gallery, n.Image, n.Version, "")
	if unreadable(err) || errors.Is(err, gallery.ErrInvalid) {
		return list.Value, nil
	}
	return append(list.Value, original), err
}

func unreadable(err error) bool {
	return errors.Is(err, gallery.ErrNotFound) || errors.Is(err, gallery.ErrForbidden) || errors.Is(err, gallery.ErrRevoked)
}
