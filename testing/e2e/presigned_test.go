//go:build full

package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"loggia/testing/harness/s3servers"
	"loggia/testing/harness/seeded"
)

var mostByLinks = regexp.MustCompile(`MiB directly from the store, [0-9.]+ (B|KiB) through the node`)

// bucket returns the configuration of a store on its own S3 server, with the given audience for presigned URLs.
func bucket(t *testing.T, kind s3servers.Kind, links string) string {
	t.Helper()
	srv := s3servers.Start(t, kind)
	file := filepath.Join(t.TempDir(), "credentials")
	keys := fmt.Sprintf("[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n", srv.AccessKey, srv.SecretKey)
	if err := os.WriteFile(file, []byte(keys), 0o600); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("- {name: main, kind: s3, links: %s, s3: {endpoint: '%s', bucket: %s, region: %s, style: path, ca_file: %s, credentials_file: %s, prefix: some/where}}",
		links, srv.Endpoint, srv.NewBucket(t), srv.Region, srv.CAFile, file)
}

// Replication reads directly from real S3 servers, unless a bandwidth limit applies or the configuration disables it.
func TestReplicateWithPresignedURLs(t *testing.T) {
	t.Parallel()
	s := startServers(t, []string{"a", "b", "c"}, map[string]string{"a": bucket(t, s3servers.VersityGW, "all"), "b": bucket(t, s3servers.MinIO, "clients")})
	linked := func(region string) float64 {
		t.Helper()
		a := s.sendRequest(t, http.MethodGet, s.address(region)+"/metrics", s.vars["LOGGIA_TOKEN"], nil)
		m := linkedBytes.FindStringSubmatch(string(a.body))
		if m == nil {
			t.Fatalf("metrics of region %s: %d without the count", region, a.status)
		}
		n, err := strconv.ParseFloat(m[1], 64)
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	dir, n := t.TempDir(), seeded.Seed(t)
	for i, c := range []struct {
		from, to string
		limit    bool
		least    float64 // minimum bytes read through presigned URLs
	}{
		{"a", "b", false, 16 * mib},
		{"a", "b", true, 0},
		{"a", "c", false, 16 * mib},
		{"b", "c", false, 0},
		{"b", "a", false, 0},
	} {
		version, file := fmt.Sprintf("g/i/%d.0.0", i+1), image(t, filepath.Join(dir, "image"), 64, n+uint64(i))
		if c.limit {
			s.ok(t, "limit", "set", "1GB/s", "--from", c.from, "--to", c.to)
		}
		way := linked(c.to)
		if c.least > 0 {
			// While the first request probes whether the store is reachable, other requests still go through the node.
			m := 0
			eventually(t, "a copy by links from "+c.from+" to "+c.to, func() error {
				m++
				first := image(t, filepath.Join(dir, "first"), 16, n+uint64(100*m+i))
				s.at(c.from).ok(t, "publish", first, fmt.Sprintf("g/i/%d.1.%d", i+1, m), "--regions", c.from+","+c.to)
				if linked(c.to) == way {
					return errors.New("all came through the node")
				}
				return nil
			})
		}
		was := linked(c.to)
		s.at(c.from).ok(t, "publish", file, version, "--regions", c.from+","+c.to)
		if got := linked(c.to) - was; got < c.least || c.least == 0 && got > 0 {
			t.Errorf("%s to %s, limited %t: %.0f bytes by links, want at least %.0f, or none", c.from, c.to, c.limit, got, c.least)
		}
		out := filepath.Join(t.TempDir(), "out")
		s.at(c.to).ok(t, "pull", version, "-o", out)
		same(t, out, file)
		if c.limit {
			s.ok(t, "limit", "remove", "--from", c.from, "--to", c.to)
		}
	}
	s.ok(t, "verify", "--region", "b")
}

var linkedBytes = regexp.MustCompile(`(?m)^loggia_frames_linked_bytes_total ([0-9.e+]+)$`)

// A pull reads directly from real S3 servers. A directory store has no presigned URLs, so all its data comes through
// the node.
func TestPullWithPresignedURLs(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := startServers(t, []string{"a", "b", "c"}, map[string]string{"b": bucket(t, s3servers.VersityGW, "all"), "c": bucket(t, s3servers.MinIO, "clients")})
	n := seeded.Seed(t)
	one, two := image(t, filepath.Join(dir, "one"), 24, n), image(t, filepath.Join(dir, "two"), 24, n+1)
	s.ok(t, "publish", one, "g/i/1.0.0", "--regions", "a,b,c")
	s.ok(t, "publish", two, "g/i/2.0.0", "--regions", "a,b,c")
	large := image(t, filepath.Join(dir, "large"), 512, n+2)
	s.at("b").ok(t, "publish", large, "g/i/3.0.0", "--regions", "b,c")
	pull := func(t *testing.T, region, version, want string, more ...string) string {
		t.Helper()
		out := filepath.Join(t.TempDir(), "out")
		r := s.at(region).run(t, append([]string{"pull", version, "-o", out}, more...)...)
		if r.code != 0 {
			t.Fatalf("%s: exit %d: %s", r.name(), r.code, r.err)
		}
		if want != "" {
			same(t, out, want)
		}
		return r.err
	}
	for _, region := range []string{"b", "c"} {
		for version, want := range map[string]string{"g/i/1.0.0": one, "g/i/2.0.0": two} {
			// A short frame that is alone in its pack gets no presigned URL.
			if said := pull(t, region, version, want, "--links"); !mostByLinks.MatchString(said) || strings.Contains(said, "direct read failed:") {
				t.Errorf("region %s, %s: %s", region, version, said)
			}
		}
		// By default, a client also reads directly once it has reached the store. Until then the node serves its
		// requests: the first 256 MiB of the large disk's 384. On a very busy machine, 1 pull in 16 still used no
		// presigned URL, for an unknown reason. The test therefore requires only 1 success in 5 attempts.
		said := ""
		for range 5 {
			if said = pull(t, region, "g/i/3.0.0", large); strings.Contains(said, "directly from the store") {
				break
			}
		}
		if !strings.Contains(said, "directly from the store") {
			t.Errorf("region %s, with presigned URLs allowed: %s", region, said)
		}
		if said := pull(t, region, "g/i/2.0.0", two, "--links=never"); strings.Contains(said, "direct") {
			t.Errorf("region %s, without presigned URLs: %s", region, said)
		}
		pull(t, region, "g/i/2.0.0", "", "--format", "qcow2")
	}
	if said := pull(t, "a", "g/i/1.0.0", one, "--links"); !strings.Contains(said, "0 B directly from the store") || !strings.Contains(said, "does not offer presigned URLs") {
		t.Errorf("region a: %s", said)
	}
	if said := pull(t, "a", "g/i/1.0.0", one); strings.Contains(said, "direct") {
		t.Errorf("region a, with the default for presigned URLs: %s", said)
	}
	t.Run("missing permissions", func(t *testing.T) {
		for token, want := range map[string]int{"": http.StatusUnauthorized, s.vars["LOGGIA_TOKEN"]: http.StatusBadRequest} {
			path := s.address("b") + "/v1/galleries/g/images/i/versions/1.0.0/disks/os/links"
			if a := s.sendRequest(t, http.MethodPost, path, token, []byte("no stream")); a.status != want {
				t.Errorf("got %d %s, want %d", a.status, a.body, want)
			}
		}
	})
	for region, d := range s.daemons {
		log, err := os.ReadFile(d.log)
		if err != nil || strings.Contains(string(log), "Signature") {
			t.Errorf("the log of region %s holds a link, %v", region, err)
		}
	}
}

// A presigned URL would outlive the host's credential.
func TestHostGetsNoPresignedURLs(t *testing.T) {
	t.Parallel()
	s := startServers(t, []string{"a"}, map[string]string{"a": bucket(t, s3servers.VersityGW, "all")})
	dir := t.TempDir()
	one := image(t, filepath.Join(dir, "one"), 8, seeded.Seed(t))
	s.ok(t, "publish", one, "g/i/1.0.0")
	host := s.with("LOGGIA_TOKEN=" + read[struct{ Token string }](t, s.user, "host", "add", "h", "--scope", "g").Token)
	for name, caller := range map[string]user{"operator": s.user, "host": host} {
		r := caller.run(t, "pull", "g/i/1.0.0", "-o", filepath.Join(dir, name), "--links")
		if r.code != 0 || strings.Contains(r.err, "does not offer presigned URLs") != (name == "host") {
			t.Errorf("%s: exit %d: %s", name, r.code, r.err)
		}
		same(t, filepath.Join(dir, name), one)
	}
}
