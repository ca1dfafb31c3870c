package service

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"loggia/api/fileserver"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
)

// CreateDownloadURL implements fileserver.Service.
func (s *Downloads) CreateDownloadURL(ctx context.Context, g, i, number string,
	r v1.DownloadURLRequest) (gallery.DownloadURL, error) {
	v := s.o.State.View()
	region := resource.CallerOf(ctx).Region
	row, err := s.galleries.Find(ctx, v, g, i, number, resource.CallerOf(ctx).NameRegion())
	if err != nil {
		return gallery.DownloadURL{}, err
	}

	disk, file, err := downloadFile(row, r)
	if err != nil {
		return gallery.DownloadURL{}, err
	}
	if !slices.ContainsFunc(v.VersionStatus(row), func(s gallery.RegionStatus) bool { return s.Region == region && s.Present }) {
		return gallery.DownloadURL{}, errorf(gallery.ErrNotFound,
			"region %s has no complete replica of %s/%s/%s; wait for replication or use a node of another region", region, g, i, number)
	}

	creator, err := s.creatorOf(ctx, v)
	if err != nil {
		return gallery.DownloadURL{}, err
	}
	u := gallery.DownloadURL{
		ID:           gallery.AccessID(uuid.NewString()),
		Version:      row.Ref,
		Disk:         disk,
		Path:         fmt.Sprintf("/v1/galleries/%s/images/%s/versions/%s/%s", g, i, row.Ref.Version, file),
		Subscription: resource.ScopeOf(ctx).Subscription,
		Principal:    creator.Principal,
		Groups:       creator.Groups,
		Token:        creator.Token,
		Login:        creator.Login,
	}

	ttl := time.Duration(max(-1, min(r.TTLSeconds, math.MaxInt32))) * time.Second // clamped against overflow
	ttl = cmp.Or(ttl, gallery.DefaultDownloadTTL)
	return put[gallery.DownloadURL](ctx, s.core, &command.DownloadURLCreate{URL: u, TTL: ttl})
}

// downloadFile returns the requested disk and the path of its file below the version.
func downloadFile(row *gallery.ImageVersion, r v1.DownloadURLRequest) (gallery.DiskID, string, error) {
	format := cmp.Or(strings.ToLower(r.Format), "raw")
	disk := cmp.Or(r.Disk, "os")
	if row.App != nil {
		disk = cmp.Or(r.Disk, fmt.Sprint(gallery.LUNPackage))
	}
	if format != "raw" && (row.App != nil || format != "qcow2" && format != "vhd") {
		return "", "", &gallery.Error{
			Kind:    gallery.ErrInvalid,
			Field:   "format",
			Message: fmt.Sprintf("%.40q must be raw, or for an image also qcow2 or vhd", format),
		}
	}
	lun, err := fileserver.ParseDisk(disk)
	if err != nil {
		return "", "", err
	}
	name := fmt.Sprintf("%s-%s", row.Ref.Image, row.Ref.Version)
	if lun != gallery.LUNOS {
		disk = fmt.Sprint(lun)
		name += "-lun" + disk
	}
	for _, d := range row.Disks {
		if d.LUN == lun {
			return d.Disk, fmt.Sprintf("disks/%s/content/%s.%s", disk, name, format), nil
		}
	}
	return "", "", errorf(gallery.ErrNotFound, "version %s has no disk %s; see loggia version show", row.Ref.Version, disk)
}

// managesURLs reports whether the caller may see and revoke the URLs of other creators.
func (s *Downloads) managesURLs(ctx context.Context, row *gallery.ImageVersion) bool {
	action := "Microsoft.Compute/galleries/images/versions/write"
	if row.App != nil {
		action = "Microsoft.Compute/galleries/applications/versions/write"
	}
	return s.o.Access.Allowed(ctx, action, row.Scope(), "") == nil
}

// DownloadURLs implements fileserver.Service.
func (s *Downloads) DownloadURLs(ctx context.Context, g, i, number string) ([]gallery.DownloadURL, error) {
	v := s.o.State.View()
	caller := resource.CallerOf(ctx)
	row, err := s.galleries.FindMetadata(ctx, v, g, i, number, caller.NameRegion())
	if err != nil {
		return nil, err
	}
	all := s.managesURLs(ctx, row)
	urls := slices.DeleteFunc(values(v.DownloadURLs(row.Ref)), func(u gallery.DownloadURL) bool {
		return !u.Matches(row) || !u.Expires.After(time.Now()) || !all && u.CreatedBy != caller.Principal
	})
	slices.SortStableFunc(urls, func(a, b gallery.DownloadURL) int { return a.Created.Compare(b.Created) })
	return urls, nil
}

// RevokeDownloadURLs implements fileserver.Service.
func (s *Downloads) RevokeDownloadURLs(ctx context.Context, g, i, number string, id gallery.AccessID) error {
	row, err := s.galleries.FindMetadata(ctx, s.o.State.View(), g, i, number, resource.CallerOf(ctx).NameRegion())
	if err == nil {
		_, err = s.propose(ctx, &command.DownloadURLRevoke{Version: row.Ref, ID: id, AnyCreator: s.managesURLs(ctx, row)})
	}
	return err
}

// ValidDownloadURL implements fileserver.Service.
func (s *Downloads) ValidDownloadURL(_ context.Context, id gallery.AccessID) (*gallery.DownloadURL, error) {
	v := s.o.State.View()
	u := v.DownloadURL(id)
	switch {
	case u == nil:
		return nil, errorf(gallery.ErrForbidden,
			"the URL was revoked or has expired, or its version was deleted or unshared; create a new one with loggia url")
	case !u.Expires.After(time.Now()):
		return nil, errorf(gallery.ErrForbidden, "the URL expired at %s; create a new one with loggia url",
			u.Expires.Format(time.RFC3339))
	case !u.Matches(v.Version(u.Version)):
		return nil, errorf(gallery.ErrNotFound, "the version of this URL was deleted")
	}
	return u, nil
}
