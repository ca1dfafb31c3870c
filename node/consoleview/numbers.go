package consoleview

import (
	"context"
	"slices"
	"strconv"

	"loggia/api/console"
	"loggia/gallery"
)

// VersionNumbers considers only the versions that the caller may read.
func (s Views) VersionNumbers(ctx context.Context, q console.Query) (out console.VersionNumbers, _ error) {
	r := s.reader(ctx)
	ref, err := gallery.ParseImageRef(q.Subscription, q.Gallery+"/"+q.Image)
	if err != nil {
		return out, err
	}
	image := r.view.Image(ref)
	if image == nil || !r.readsImage(image) {
		return out, notFound(ref.String())
	}

	var taken []gallery.Version
	out.FailedImports = map[string]string{}
	for _, v := range r.versions(image) {
		taken = append(taken, v.Ref.Version)
		if r.view.ReplaceableImport(v) {
			out.FailedImports[v.Ref.Version.String()] = strconv.FormatUint(v.ETag, 10)
		}
	}
	for _, deleted := range r.view.DeletedVersionsOfImage(image.Ref) {
		if r.readsVersion(&deleted.Version) {
			taken = append(taken, deleted.Version.Ref.Version)
		}
	}

	next := gallery.Version{Major: 1}
	if len(taken) > 0 {
		highest := slices.MaxFunc(taken, gallery.Version.Compare)
		next = gallery.Version{Major: highest.Major, Minor: highest.Minor, Patch: highest.Patch + 1}
		if !next.Valid() {
			next = gallery.Version{Major: highest.Major, Minor: highest.Minor + 1}
		}
	}
	out.Next = next.String()
	return out, nil
}
