package state

import (
	"time"

	"loggia/gallery"
)

var downloadURLs = &table[gallery.DownloadURL]{name: "downloadURL",
	key: func(u *gallery.DownloadURL) []byte { return key(u.ID) },
	indexes: []index[gallery.DownloadURL]{
		one("version", false, func(u *gallery.DownloadURL) []byte { return versionKey(u.Version) }),
		one("creator", false, func(u *gallery.DownloadURL) []byte { return key(u.CreatedBy) }),
		one("expires", false, func(u *gallery.DownloadURL) []byte { return appendTime(nil, u.Expires) })}}

// DownloadURL returns a download URL, which may have expired.
func (v *View) DownloadURL(id gallery.AccessID) *gallery.DownloadURL {
	return find(v, downloadURLs, key(id))
}

// DownloadURLs returns the download URLs of a version.
func (v *View) DownloadURLs(ref gallery.VersionRef) []*gallery.DownloadURL {
	return list(v, downloadURLs, "version", versionKey(ref))
}

// DownloadURLsOfGallery returns the download URLs of all versions in a gallery.
func (v *View) DownloadURLsOfGallery(ref gallery.GalleryRef) []*gallery.DownloadURL {
	return list(v, downloadURLs, "version", galleryKey(ref))
}

// DownloadURLsBy returns the download URLs of one creator.
func (v *View) DownloadURLsBy(creator string) []*gallery.DownloadURL {
	return list(v, downloadURLs, "creator", key(creator))
}

// ExpiredDownloadURLs returns up to limit expired URLs, oldest first.
func (v *View) ExpiredDownloadURLs(now time.Time, limit int) []*gallery.DownloadURL {
	var out []*gallery.DownloadURL
	for row := range v.iterate(downloadURLs.name, "expires", nil, false) {
		u := row.(*gallery.DownloadURL)
		if u.Expires.After(now) || len(out) == limit {
			break
		}
		out = append(out, u)
	}
	return out
}

var downloads = &table[gallery.Downloads]{name: "downloads",
	key: func(d *gallery.Downloads) []byte { return versionKey(d.Version) }}

// Downloads returns the recorded use of a version, which is empty if it was never downloaded.
func (v *View) Downloads(ref gallery.VersionRef) gallery.Downloads {
	if row := find(v, downloads, versionKey(ref)); row != nil {
		return *row
	}
	return gallery.Downloads{}
}

// CheckDownloads returns ErrUnavailable while downloads are held. Call it before sending a version's bytes to a client,
// or resolving "latest" or a channel for one. Resolve does not call it, because apply and status must ignore the hold.
func (v *View) CheckDownloads() error {
	if c := v.Cluster(); c == nil || !c.DownloadsHeld {
		return nil
	}
	return &gallery.Error{Kind: gallery.ErrUnavailable,
		Message: "downloads are held after a recovery, until an operator runs loggia operator downloads resume"}
}
