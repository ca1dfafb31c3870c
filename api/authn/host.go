package authn

import (
	"strings"

	"loggia/gallery"
)

// hostPrefix marks the id in a host's token.
const hostPrefix = "host-"

// FormatHostToken returns the text of a host's credential.
func FormatHostToken(id gallery.HostID, secret [32]byte) string {
	return FormatToken(hostPrefix+string(id), secret)
}

// HostOfToken returns the host that the id of a token names, and false for other tokens.
func HostOfToken(tokenID string) (gallery.HostID, bool) {
	id, ok := strings.CutPrefix(tokenID, hostPrefix)
	return gallery.HostID(id), ok && gallery.ValidID(id)
}
