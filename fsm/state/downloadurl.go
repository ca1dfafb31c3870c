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
