package signing

import (
	"encoding/json"
	"encoding/pem"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/signature"
	"loggia/testing/harness/signer"
)

// serving returns a client of a cluster that answers every request with the same signature.
func serving(t *testing.T, bundle []byte) *client.Client {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(v1.List[v1.Signature]{Value: []v1.Signature{{Bundle: bundle}}})
	}))
	t.Cleanup(server.Close)
	ca := filepath.Join(t.TempDir(), "ca.crt")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	cl, err := client.New(client.Options{Addresses: []string{server.URL}, CACert: ca})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return cl
}

func TestClusterCannotSubstituteAVersion(t *testing.T) {
	signed := func() v1.Version {
		return v1.Version{Gallery: "prod", Image: "debian", Name: "1.0.0",
			Disks: []v1.Disk{{LUN: -1, Size: 512, Root: strings.Repeat("a", 64)}}}
	}
	statement, err := signed().Statement("prod/debian", nil)
	if err != nil {
		t.Fatal(err)
	}
	key := signer.New(t)
	cl := serving(t, key.Sign(statement))
	const subscription = "3f2b8c1e-5d4a-4b6f-9c7e-1a2b3c4d5e6f"
	for _, c := range []struct {
		asked, signedAs string
		change          func(*v1.Version)
		passes          bool
	}{
		{asked: "prod/debian/1.0.0", passes: true},
		{asked: "PROD/Debian/stable", passes: true},
		{asked: "shared:" + subscription + "-PROD/debian/latest", passes: true},
		{asked: "mirror/debian/1.0.0", signedAs: "prod/debian", passes: true},
		{asked: "mirror/debian/1.0.0"},
		{asked: "shared:" + subscription + "-DEV/debian/1.0.0"},
		{asked: "community:x-prod/debian/1.0.0"},
		{asked: "prod/ubuntu/1.0.0"},
		{asked: "prod/debian/1.0.1"},
		{asked: "prod/debian/latest", change: func(v *v1.Version) { v.Name = "1.0.1" }},
		{asked: "prod/debian/1.0.0", change: func(v *v1.Version) { v.Image = "other" }},
		{asked: "prod/debian/1.0.0", change: func(v *v1.Version) { v.Disks[0].Root = strings.Repeat("b", 64) }},
		{asked: "prod/debian/1.0.0", change: func(v *v1.Version) { v.Disks = append(v.Disks, v.Disks[0]) }},
		{asked: "prod/debian/1.0.0", change: func(v *v1.Version) { v.App = &v1.App{Install: "x"} }},
		{asked: "prod/debian/1.0.0", change: func(v *v1.Version) { v.Imports = []v1.Import{{}} }},
	} {
		v, n := signed(), strings.Split(c.asked, "/")
		if c.change != nil {
			c.change(&v)
		}
		policy := Policy{Keys: []signature.PublicKey{key.Public}, SignedAs: c.signedAs}
		_, err := policy.Verify(t.Context(), cl, Name{n[0], n[1], n[2]}, v, nil)
		if c.passes && err != nil || !c.passes && !(errors.Is(err, ErrUntrusted) && errors.Is(err, gallery.ErrVerification)) {
			t.Errorf("%s answered with %+v: %v", c.asked, v, err)
		}
	}
}
