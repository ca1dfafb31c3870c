package state

import "loggia/gallery"

// CheckDownloads returns ErrUnavailable while downloads are held. Whoever sends a client a version's bytes, or resolves
// "latest" or a channel for one, calls it first. Resolve does not, because apply and status must ignore the hold.
func CheckDownloads(v *View) error {
	if c := v.Cluster(); c == nil || !c.DownloadsHeld {
		return nil
	}
	return &gallery.Error{Kind: gallery.ErrUnavailable,
		Message: "downloads are held after a recovery, until an operator runs loggia operator downloads resume"}
}
