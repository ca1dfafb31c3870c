package service

import (
	"context"
	"reflect"

	"github.com/google/uuid"

	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/gallery"
)

// ShareGallery changes who a gallery is shared with.
func (s *Sharing) ShareGallery(ctx context.Context, ref gallery.GalleryRef, u gallery.SharingUpdate, w resource.Write) error {
	if err := u.Validate(); err != nil {
		return err
	}
	_, err := s.submit(ctx, w, &command.GalleryShare{Ref: ref, Update: u, GUID: uuid.NewString(), If: precondition(w)})
	return err
}

// admitSharing requires the right to share for an update that changes a gallery's sharing. A new gallery may have any
// mode, as in Azure: it has no consumers before ShareGallery.
func (s *Sharing) admitSharing(ctx context.Context, g, old *gallery.Gallery) error {
	if old == nil || reflect.DeepEqual(g.Sharing, old.Sharing) {
		return nil
	}
	return s.o.Access.Allowed(ctx, gallery.ShareAction, old.Scope(), old.Ref.String())
}
