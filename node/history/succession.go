package history

import (
	"loggia/internal/digest"
)

// FormerSecret returns the value for gallery.Cluster.FormerSecrets.
func FormerSecret(secret []byte) digest.Digest {
	return digest.Of([]byte(signer(secret).mac("replaced", "")))
}
