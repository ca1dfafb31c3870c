package service

import (
	"context"
	"reflect"
	"strings"

	"github.com/google/uuid"

	"loggia/api/authn"
	"loggia/api/azure/armid"
	"loggia/api/resource"
	"loggia/api/v1"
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

// ReportVersion files the caller's report about a community version.
func (s *Sharing) ReportVersion(ctx context.Context, ref gallery.SharedRef, report gallery.Violation) error {
	if ref.Gallery.Kind != gallery.SharedCommunity {
		return errorf(gallery.ErrInvalid, "only community images can be reported; use an id from `loggia community list`")
	}
	var q resource.SharedQuery
	if !ref.Numbered() {
		q.Region = resource.CallerOf(ctx).NameRegion()
	}
	v := s.o.State.View()
	row, err := s.lookUpShared(ctx, v, ref, q)
	if err != nil {
		return err
	}
	c := &command.ReportFile{Version: row.Ref, PublicID: publicRef(v, row.Ref.ImageRef, row.Ref.Version.String()).ID(), Violation: report}
	if err = c.Check(); err == nil {
		_, err = s.propose(ctx, c)
	}
	return err
}

// Reports lists the reported and the quarantined versions.
func (s *Sharing) Reports(ctx context.Context) ([]v1.ReportedVersion, error) {
	v := s.o.State.View()
	caller, authenticated := authn.From(ctx)
	var out []v1.ReportedVersion
	for _, m := range v.Moderations() {
		if !m.Reported() {
			continue
		}
		entry := v1.ReportedVersion{ID: m.PublicID, Reports: []v1.Violation{}, Quarantine: (*v1.Violation)(m.Quarantine)}
		if row := v.Version(m.Version); row != nil && authenticated && caller.Operator() {
			entry.ResourceID = row.Scope()
		}
		for _, report := range m.Reports {
			entry.Reports = append(entry.Reports, v1.Violation(report))
		}
		out = append(out, entry)
	}
	return out, nil
}

// DecideReports quarantines a community version. With a nil reason it dismisses the reports and lifts any quarantine.
func (s *Sharing) DecideReports(ctx context.Context, id string, reason *gallery.Violation) error {
	ref, ok := armid.ParseShared(id)
	if !ok || ref.Gallery.Kind != gallery.SharedCommunity || !ref.Numbered() {
		return errorf(gallery.ErrInvalid, "%.200q must have the form /CommunityGalleries/NAME/Images/IMAGE/Versions/NUMBER", id)
	}
	v := s.o.State.View()
	c := &command.ReportDecide{Quarantine: reason}
	for _, m := range v.Moderations() { // these may no longer be public
		if strings.EqualFold(m.PublicID, ref.ID()) {
			c.Version = m.Version
			c.PublicID = m.PublicID
		}
	}
	if c.PublicID == "" {
		row, err := s.lookUpShared(ctx, v, ref, resource.SharedQuery{})
		if err != nil {
			return err
		}
		c.Version, c.PublicID = row.Ref, publicRef(v, row.Ref.ImageRef, row.Ref.Version.String()).ID()
	}
	_, err := s.propose(ctx, c)
	return err
}
