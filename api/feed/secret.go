package feed

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"loggia/gallery"
)

// SecretPrefix starts the secrets of a feed. printable.URL recognizes them by it.
const SecretPrefix = "loggia-feed."

// Secret derives the secret of a feed, so that the cluster state does not hold it. Clients store the result for years,
// so the derivation must not change.
func Secret(clusterSecret []byte, id gallery.AccessID) string {
	return derive(clusterSecret, "loggia feed secret 1", id)
}

// SimplestreamsSecret derives the secret of a feed's simplestreams URL, which Incus and LXD also send over plain HTTP.
// It does not reveal Secret, and its derivation must not change either.
func SimplestreamsSecret(clusterSecret []byte, id gallery.AccessID) string {
	return derive(clusterSecret, "loggia simplestreams secret 1", id)
}

func derive(clusterSecret []byte, purpose string, id gallery.AccessID) string {
	mac := hmac.New(sha256.New, clusterSecret)
	mac.Write([]byte(purpose + "\x00" + string(id)))
	return SecretPrefix + string(id) + "." + hex.EncodeToString(mac.Sum(nil)[:20])
}

// VerifySecret returns the id that a secret was derived from, or false if this cluster did not derive it with Secret.
func VerifySecret(clusterSecret []byte, secret string) (gallery.AccessID, bool) {
	id := idOf(secret)
	return id, hmac.Equal([]byte(secret), []byte(Secret(clusterSecret, id)))
}

// VerifySimplestreamsSecret is VerifySecret for SimplestreamsSecret.
func VerifySimplestreamsSecret(clusterSecret []byte, secret string) (gallery.AccessID, bool) {
	id := idOf(secret)
	return id, hmac.Equal([]byte(secret), []byte(SimplestreamsSecret(clusterSecret, id)))
}

func idOf(secret string) gallery.AccessID {
	id, _, _ := strings.Cut(strings.TrimPrefix(secret, SecretPrefix), ".")
	return gallery.AccessID(id)
}

// IsSecret reports whether text has the form of a feed's secret. Secrets are longer than the name of any image.
func IsSecret(text string) bool {
	return strings.HasPrefix(text, SecretPrefix) && len(text) > gallery.MaxName
}
