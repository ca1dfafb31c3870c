package feed

import (
	"strings"
	"testing"

	"loggia/internal/printable"
)

const someID = "00000000-0000-4000-8000-000000000001"

// The value comes from: printf 'loggia feed secret 1\0ID' | openssl dgst -sha256 -hmac cluster
func TestSecretsSurviveUpgrades(t *testing.T) {
	const want = "loggia-feed." + someID + ".432f88451bcac34e89152346457767332c8cfd65"
	if got := Secret([]byte("cluster"), someID); got != want || !IsSecret(got) {
		t.Errorf("got %s, want %s", got, want)
	}
}

// The value comes from: printf 'loggia simplestreams secret 1\0ID' | openssl dgst -sha256 -hmac cluster
func TestSimplestreamsSecretSurvivesUpgrades(t *testing.T) {
	const want = "loggia-feed." + someID + ".8d034d6420b0eac771639f907219428456e5693a"
	if got := SimplestreamsSecret([]byte("cluster"), someID); got != want || !IsSecret(got) {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestSecretsAreRedacted(t *testing.T) {
	for _, secret := range []string{Secret([]byte("cluster"), someID), SimplestreamsSecret([]byte("cluster"), someID)} {
		const want = "https://a.example/f/loggia-feed.REDACTED/loggia-feed.1.raw"
		got := printable.URL("https://a.example/f/" + secret + "/loggia-feed.1.raw")
		if got != want || !printable.IsRedacted(got) || printable.URL(got) != got {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func FuzzVerifySecret(f *testing.F) {
	valid := Secret([]byte("cluster"), someID)
	for _, seed := range []string{valid, "", SecretPrefix, valid[:len(valid)-1], valid + "0", strings.ToUpper(valid),
		strings.Replace(valid, "0001.", "0002.", 1), Secret([]byte("other cluster"), someID),
		SimplestreamsSecret([]byte("cluster"), someID)} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if id, ok := VerifySecret([]byte("cluster"), text); ok != (text == valid) || ok && id != someID {
			t.Errorf("%q: got %q, %v", text, id, ok)
		}
	})
}
