package publish

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/diskformat"
	"loggia/gallery"
	"loggia/transfer/image"
)

// parents holds the gallery and the definition that one call has created. A name is empty if it has not.
type parents struct {
	gallery    v1.Gallery
	definition v1.Image
}

// InvalidInput reports whether a request or an image file breaks a rule, so that repeating the command cannot help.
func InvalidInput(err error) bool {
	return slices.ContainsFunc(invalidInput, func(kind error) bool { return errors.Is(err, kind) })
}

var invalidInput = []error{
	gallery.ErrInvalid, image.ErrChecksum, diskformat.ErrEmpty, diskformat.ErrNotRegular, diskformat.ErrUnaligned,
	diskformat.ErrFormat, diskformat.ErrTruncated, diskformat.ErrInconsistent, diskformat.ErrExternal, diskformat.ErrEncrypted,
	diskformat.ErrUnsupported, diskformat.ErrTooLarge, diskformat.ErrChanged,
}

// undoIfInvalid deletes the parents that were created for input that turned out to be invalid. The cluster keeps one that
// somebody else has changed or filled meanwhile.
func (p Publisher) undoIfInvalid(ctx context.Context, made *parents, failure error) {
	if !InvalidInput(failure) {
		return
	}
	report := func(what string, err error) {
		switch {
		case err != nil && p.Warn != nil:
			p.Warn(fmt.Sprintf("the new %s stays: %v", what, err))
		case err == nil && p.Created != nil:
			p.Created("removed the new " + what)
		}
	}
	if d := made.definition; d.Name != "" {
		report("definition "+d.Gallery+"/"+d.Name, p.Client.DeleteImage(ctx, d.Gallery, d.Name, client.Precondition{IfMatch: d.ETag}))
	}
	if g := made.gallery; g.Name != "" {
		report("gallery "+g.Name, p.Client.DeleteGallery(ctx, g.Name, client.Precondition{IfMatch: g.ETag}))
	}
}
