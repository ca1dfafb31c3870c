package machine

import (
	"slices"
	"strings"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

// The errors here do not name the version: the reader of a shared gallery must not learn its private name.

func downloadURLCreate(e *entry, c *command.DownloadURLCreate) (*gallery.DownloadURL, error) {
	row := c.URL
	if !row.Matches(e.View.Version(row.Version)) {
		return nil, fail(gallery.ErrNotFound, "", "the version was deleted")
	}
	if e.DownloadURL(row.ID) != nil {
		return nil, fail(gallery.ErrConflict, string(row.ID), "the download URL already exists")
	}
	for _, expired := range e.ExpiredDownloadURLs(e.Now(), command.MaxExpired) {
		state.Delete(e.Tx, expired)
	}
	row.CreatedBy, row.Created, row.Expires = e.Header.Principal, e.Now(), e.Now().Add(c.TTL)
	own := e.DownloadURLsBy(row.CreatedBy)
	active := len(own)
	if active >= gallery.MaxDownloadURLs {
		for _, u := range own {
			if !u.Expires.After(e.Now()) {
				state.Delete(e.Tx, u)
				active--
			}
		}
	}
	if active >= gallery.MaxDownloadURLs {
		return nil, fail(gallery.ErrQuota, "",
			"you have reached the limit of %d unexpired download URLs; reuse one or run loggia url revoke", active)
	}
	state.Put(e.Tx, &row)
	return &row, nil
}

func downloadURLRevoke(e *entry, c *command.DownloadURLRevoke) (*none, error) {
	found := false
	for _, u := range e.DownloadURLs(c.Version) {
		if (c.ID == "" || u.ID == c.ID) && (c.AnyCreator || u.CreatedBy == e.Header.Principal) {
			state.Delete(e.Tx, u)
			found = true
		}
	}
	if !found && c.ID != "" {
		return nil, notFound("download URL", c.ID)
	}
	return nil, nil
}

// revokeConsumerURLs deletes the download URLs of recipients that a gallery is no longer shared with, so that sharing
// it again does not revive them. A URL does not record which recipient gave its creator access, so URLs are matched by
// the creator's tenant.
func revokeConsumerURLs(tx *state.Tx, old *gallery.Gallery, sharing gallery.Sharing) {
	affected := slices.Clone(old.Sharing.Tenants)
	for _, id := range old.Sharing.Subscriptions {
		if sub := tx.Subscription(id); sub != nil && !slices.Contains(sharing.Subscriptions, id) {
			affected = append(affected, sub.Tenant)
		}
	}
	affected = slices.DeleteFunc(affected, func(id gallery.TenantID) bool { return slices.Contains(sharing.Tenants, id) })
	unshared := !sharing.Public && len(sharing.Subscriptions)+len(sharing.Tenants) == 0
	for _, u := range tx.DownloadURLsOfGallery(old.Ref) {
		_, consumer := gallery.ParseSharedName(strings.TrimPrefix(u.Path, "/v1/galleries/"))
		creator := tx.Principal(u.Principal)
		if consumer && (unshared || creator != nil && slices.Contains(affected, creator.Tenant)) {
			state.Delete(tx, u)
		}
	}
}
