// Package downloads applies the commands of feeds, download URLs, download counts and boot hints.
package downloads

import (
	"slices"
	"strings"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
)

// Handlers has the handler of each command of this package.
var Handlers = []apply.Handler{
	apply.Handle(downloadURLCreate),
	apply.Handle(downloadURLRevoke),
	apply.Handle(downloadReport),
	apply.Handle(bootHintPut),
	apply.Handle(bootHintDelete),

	apply.Handle(feedCreate),
	apply.Handle(feedRotate),
	apply.Handle(feedDelete),
	apply.Handle(feedDigestsReport),
}

// The errors here do not name the version: the reader of a shared gallery must not learn its private name.

func downloadURLCreate(e *apply.Entry, c *command.DownloadURLCreate) (*gallery.DownloadURL, error) {
	row := c.URL
	if !row.Matches(e.View.Version(row.Version)) {
		return nil, apply.Fail(gallery.ErrNotFound, "", "the version was deleted")
	}
	if e.DownloadURL(row.ID) != nil {
		return nil, apply.Fail(gallery.ErrConflict, string(row.ID), "the download URL already exists")
	}

	for _, expired := range e.ExpiredDownloadURLs(e.Now(), command.MaxExpired) {
		state.Delete(e.Tx, expired)
	}

	row.CreatedBy = e.Header.Principal
	row.Created = e.Now()
	row.Expires = e.Now().Add(c.TTL)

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
		return nil, apply.Fail(gallery.ErrQuota, "",
			"you have reached the limit of %d unexpired download URLs; reuse one or run loggia url revoke", active)
	}

	state.Put(e.Tx, &row)
	return &row, nil
}

func downloadURLRevoke(e *apply.Entry, c *command.DownloadURLRevoke) (*apply.None, error) {
	found := false
	for _, u := range e.DownloadURLs(c.Version) {
		if (c.ID == "" || u.ID == c.ID) && (c.AnyCreator || u.CreatedBy == e.Header.Principal) {
			state.Delete(e.Tx, u)
			found = true
		}
	}
	if !found && c.ID != "" {
		return nil, apply.NotFound("download URL", c.ID)
	}
	return nil, nil
}

// RevokeConsumerURLs deletes the download URLs of recipients that a gallery is no longer shared with, so that sharing
// it again does not revive them. A URL does not record which recipient gave its creator access, so URLs are matched by
// the creator's tenant.
func RevokeConsumerURLs(tx *state.Tx, old *gallery.Gallery, sharing gallery.Sharing) {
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

func downloadReport(e *apply.Entry, c *command.DownloadReport) (*apply.None, error) {
	for _, d := range c.Entries {
		version := e.Version(d.Version)
		row := e.Downloads(d.Version)
		if deleted := e.DeletedVersion(d.Version); deleted != nil {
			version = &deleted.Version
		}
		if version == nil || !version.Created.Equal(d.Published) || row.Batch == c.Batch {
			continue
		}
		row.Version = version.Ref
		row.Batch = c.Batch
		row.Count = row.Count + int64(d.Count)
		if d.Last.After(row.Last) {
			row.Last = d.Last.UTC()
		}
		if row.Last.IsZero() || row.Last.After(e.Now()) { // a node's clock can be ahead
			row.Last = e.Now()
		}
		if d.Served.After(row.Served) {
			row.Served = d.Served.UTC()
		}
		if row.Served.After(e.Now()) {
			row.Served = e.Now()
		}
		state.Put(e.Tx, &row)
	}
	return nil, nil
}

// DropDownloads deletes the download count of a deleted version, unless the version can still be restored.
func DropDownloads(tx *state.Tx, ref gallery.VersionRef) {
	if row := tx.Downloads(ref); !row.Last.IsZero() && tx.DeletedVersion(ref) == nil {
		state.Delete(tx, &row)
	}
}

func bootHintPut(e *apply.Entry, c *command.BootHintPut) (*apply.None, error) {
	row := &gallery.BootHint{Version: c.Version, LUN: c.LUN, Root: c.Root, Order: c.Order, Recorded: e.Now()}
	if err := e.CheckBootHint(row); err != nil {
		return nil, err
	}
	state.Put(e.Tx, row)
	return nil, nil
}

func bootHintDelete(e *apply.Entry, c *command.BootHintDelete) (*apply.None, error) {
	if e.View.Version(c.Version) == nil || len(e.BootHints(c.Version)) == 0 {
		return nil, apply.NotFound("boot hint", c.Version)
	}
	DropBootHints(e.Tx, c.Version)
	return nil, nil
}

// DropBootHints deletes the hints of a version, unless it is soft-deleted.
func DropBootHints(tx *state.Tx, ref gallery.VersionRef) {
	if tx.DeletedVersion(ref) != nil {
		return
	}
	for _, h := range tx.BootHints(ref) {
		state.Delete(tx, h)
	}
}
