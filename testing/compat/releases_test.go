package compat

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"loggia/agent/localimage"
	"loggia/api/client"
	"loggia/api/signing"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/bundling"
	"loggia/gallery"
	"loggia/internal/signature"
	"loggia/transfer/bundle"
	"loggia/transfer/publish"
	"loggia/transfer/pull"
)

// checkReleases checks the resources that testdata/releases.sh created. checkFeatures has compared their responses.
func (s *server) checkReleases() {
	t, ctx := s.t, s.t.Context()
	admin := s.client("data/admin.token")

	stable, err := admin.Version(ctx, "r", "os", "stable", "")
	check(t, err)
	s.checkPull(admin, "r", "os", stable, s.line(t, "release/1.1.0.sha256"))
	_, err = s.signingPolicy(t).Verify(ctx, admin, signing.Name{Gallery: "r", Image: "os", Version: "stable"}, stable, nil)
	check(t, err)
	_, err = admin.SetChannel(ctx, "r", "os", "stable", v1.ChannelRequest{Version: "1.2.0"}, client.Precondition{})
	if !errors.Is(err, gallery.ErrRevoked) || !strings.Contains(err.Error(), "does not boot") {
		t.Errorf("moving the channel to the revoked version: %v", err)
	}

	for line := range strings.Lines(s.line(t, "release/feed.sha256")) {
		want, path, _ := strings.Cut(strings.TrimSpace(line), " ")
		if got := fmt.Sprintf("%x", sha256.Sum256(s.get(path, s.line(t, "release/feed.secret")))); got != want {
			t.Errorf("%s has the digest %s, the release served %s", path, got, want)
		}
	}

	form := url.Values{"grant_type": {"client_credentials"}, "client_id": {s.line(t, "release/ci.id")},
		"scope": {address + "/.default"}, "client_assertion": {s.line(t, "release/ci.jwt")},
		"client_assertion_type": {"urn:ietf:params:oauth:client-assertion-type:jwt-bearer"}}
	login, err := http.NewRequestWithContext(ctx, http.MethodPost, address+"/adfs/oauth2/token", strings.NewReader(form.Encode()))
	check(t, err)
	login.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if body := s.send(login); !strings.Contains(string(body), "access_token") {
		t.Errorf("login with the federated credential: %s", body)
	}
}

func (f fixture) signingPolicy(t *testing.T) signing.Policy {
	keys, err := signature.ParsePublicKeys(f.read(t, "release/signing.pub"))
	check(t, err)
	return signing.Policy{Keys: keys}
}

func TestReleasedBundlesExtract(t *testing.T) {
	eachStage(t, "906ea47c", anyStage, func(t *testing.T, f fixture) {
		f.extract(t, "full.bundle", "1.0.0", nil)
		seed, err := localimage.OpenBlob(f.path("1.0.0"))
		check(t, err)
		defer seed.Close()
		f.extract(t, "update.bundle", "1.1.0", seed)
	})
}

// extract verifies a bundle's signature and writes its disk to a file that is named after the version.
func (f fixture) extract(t *testing.T, name, version string, seed publish.Source) {
	b, err := bundling.Open(t.Context(), f.path("release/"+name), t.TempDir())
	check(t, err)
	defer b.Close()
	_, err = b.Verify(f.signingPolicy(t), signing.Name{Gallery: "r", Image: "os", Version: version})
	check(t, err)
	check(t, b.Extract(t.Context(), b.Disks[0], seed, func(disk *bundle.Disk) error {
		_, err := pull.Run(t.Context(), disk,
			pull.Options{Root: b.Disks[0].Root, Out: f.path(version), NoSync: true, TempDir: t.TempDir()})
		return err
	}))
	if fmt.Sprintf("%x", sha256.Sum256(f.read(t, version))) != f.line(t, "release/"+version+".sha256") {
		t.Errorf("%s holds other content than was published", name)
	}
}
