package feed

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"loggia/gallery"
)

// SecretPrefix starts the secret of a feed.
const SecretPrefix = "loggia-feed."

// Secret derives the secret of a feed, so that the cluster state does not hold it. Clients store the result for years,
// so the derivation must not change.
func Secret(clusterSecret []byte, id gallery.AccessID) string {
	mac := hmac.New(sha256.New, clusterSecret)
	mac.Write([]byte("loggia feed secret 1\x00" + id))
	return SecretPrefix + string(id) + "." + hex.EncodeToString(mac.Sum(nil)[:20])
}

// VerifySecret returns the id that a secret was derived from, or false if this cluster did not derive it.
func VerifySecret(clusterSecret []byte, secret string) (gallery.AccessID, bool) {
	id, _, _ := strings.Cut(strings.TrimPrefix(secret, SecretPrefix), ".")
	return gallery.AccessID(id), hmac.Equal([]byte(secret), []byte(Secret(clusterSecret, gallery.AccessID(id))))
}

// IsSecret reports whether text has the form of a feed's secret. Secrets are longer than the name of any image.
func IsSecret(text string) bool {
	return strings.HasPrefix(text, SecretPrefix) && len(text) > gallery.MaxName
}
