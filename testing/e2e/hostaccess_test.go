//go:build full

package e2e

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"loggia/api/v1"
)

// TestHostCredential follows one credential from its creation, through a restore, to the host's deletion.
func TestHostCredential(t *testing.T) {
	t.Parallel()
	s := startServers(t, []string{"a"}, nil)
	one, two := rebuiltImages(t)
	s.ok(t, "publish", one, "g/i/1.0.0")
	s.ok(t, "publish", two, "g/i/2.0.0")
	s.ok(t, "publish", one, "other/i/1.0.0")
	token := read[struct{ Token string }](t, s.user, "host", "add", "berlin-1", "--scope", "g").Token
	host, out := s.with("LOGGIA_TOKEN="+token), filepath.Join(t.TempDir(), "out")

	pullsDeltas(t, host, true, "g/i/latest", one, two)
	host.fails(t, 4, nil, "pull", "other/i/1.0.0", "-o", out)
	host.fails(t, 4, []string{"credential of a host"}, "url", "g/i/1.0.0")
	for path, status := range map[string]int{
		"/subscriptions?api-version=2022-12-01":                             http.StatusUnauthorized,
		"/v1/galleries/g/images/i/versions/1.0.0/disks/os/content/disk.raw": http.StatusForbidden,
		"/metrics": http.StatusForbidden,
	} {
		if got := s.sendRequest(t, http.MethodGet, s.address("a")+path, token, nil); got.status != status {
			t.Errorf("%s: got %d %s, want %d", path, got.status, got.body, status)
		}
	}

	root := read[v1.Version](t, s.user, "version", "show", "g/i/1.0.0").Disks[0].Root
	report := `{"report":{"machine":"m","session":"s","sequence":1,"images":[{"follow":"g/i/latest","driver":"directory",` +
		`"current":"1.0.0","versions":[{"version":"1.0.0","root":"` + root + `"}]}]}}`
	if got := s.sendRequest(t, http.MethodPost, s.address("a")+"/v1/agent/sync", token, []byte(report),
		"Content-Type", "application/json"); got.status != http.StatusOK {
		t.Fatalf("sync: got %d %s", got.status, got.body)
	}
	eventually(t, "the report and the download to be recorded", func() error {
		if state := read[v1.Host](t, s.user, "host", "show", "berlin-1").State; state != v1.HostUpdating {
			return fmt.Errorf("the host is %s", state)
		}
		if log := s.ok(t, "activity", "--category", "DataAccess", "--wide"); !strings.Contains(log, "host berlin-1") {
			return fmt.Errorf("the activity log has:\n%s", log)
		}
		return nil
	})

	backup := filepath.Join(t.TempDir(), "backup")
	s.ok(t, "operator", "backup", backup)
	s.lose(t, "a")
	s.ok(t, "operator", "restore", backup, "--hold-downloads=false", "--config", s.conf["a"])
	s.begin("a")
	s.ready(t, "a")
	host.ok(t, "version", "show", "g/i/latest")

	for _, command := range []string{"version revoke g/i/1.0.0 --dry-run", "version delete g/i/1.0.0 --dry-run",
		"gallery delete g --recursive --dry-run", "version revoke g/i/1.0.0 --reason bad", "version delete g/i/1.0.0"} {
		if r := s.run(t, strings.Fields(command)...); r.code != 0 || strings.Count(r.err, "1 host holds g/i") != 1 {
			t.Errorf("%s: exit %d\n%s", command, r.code, r.err)
		}
	}
	if r := s.run(t, "version", "delete", "g/i/2.0.0", "--dry-run"); strings.Contains(r.err, "hold") {
		t.Errorf("a version that no host holds: %s", r.err)
	}
	if got := read[v1.Host](t, s.user, "host", "show", "berlin-1").Images[0].Revoked; len(got) != 1 {
		t.Errorf("revoked after the deletion: got %v", got)
	}
	s.ok(t, "host", "delete", "berlin-1")
	host.fails(t, 4, []string{"host was deleted"}, "pull", "g/i/latest", "-o", out)
}

func TestHostOfEncryptedAndCommunityImages(t *testing.T) {
	t.Parallel()
	s, dir := startServers(t, []string{"a"}, nil), t.TempDir()
	plain, secret := image(t, filepath.Join(dir, "plain"), 2, 1), image(t, filepath.Join(dir, "secret"), 2, 2)
	s.ok(t, "encryption-set", "create", "set")
	s.ok(t, "publish", plain, "public/i/1.0.0")
	s.ok(t, "publish", secret, "g/i/1.0.0", "--encryption-set", "set")
	community := "community:" + filepath.Base(read[struct{ UniqueID string }](t, s.user, "share", "community", "public",
		"--prefix", "example", "--eula", "terms", "--publisher-email", "images@example.org",
		"--publisher-url", "https://example.org").UniqueID)
	for _, h := range []struct{ name, gallery, want string }{{"owner", "g", secret}, {"consumer", community, plain}} {
		config := writeIn(t, dir, h.name+".yaml", s.ok(t, "host", "add", h.name, "--scope", h.gallery)+fmt.Sprintf(
			"\nstate: %s.state\nimages: [{follow: %q, directory: {path: %[1]s, format: raw}}]\n", h.name, h.gallery+"/i/latest"))
		s.ok(t, "agent", "--config", config, "--once")
		same(t, filepath.Join(dir, h.name, "i-latest.raw"), h.want)
		s.ok(t, "wait", h.gallery+"/i/latest", "--hosts", "--timeout", "1m")
	}
}
