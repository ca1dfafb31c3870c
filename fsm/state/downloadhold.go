package state

import "loggia/gallery"

// CheckDownloads returns ErrUnavailable while downloads are held. Call it before sending a version's bytes to a client,
// or resolving "latest" or a channel for one. Resolve does not call it, because apply and status must ignore the hold.
func CheckDownloads(v *View) error {
	if c := v.Cluster(); c == nil || !c.DownloadsHeld {
		return nil
	}
	return &gallery.Error{Kind: gallery.ErrUnavailable,
		Message: "downloads are held after a recovery, until an operator runs loggia operator downloads resume"}
}
