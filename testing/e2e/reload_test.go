package e2e

import (
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"loggia/cluster/pki"
)

// TestReloadAndRotate changes the configuration and the keys of running servers, then stops them.
func TestReloadAndRotate(t *testing.T) {
	t.Parallel()
	s := startServers(t, []string{"a", "b", "c"}, nil)
	base, address := loadText(t, s.conf["a"]), strings.TrimPrefix(s.address("a"), "https://")
	certFile, keyFile, caFile := filepath.Join(s.dir, "api.crt"), filepath.Join(s.dir, "api.key"), filepath.Join(s.dir, "ca")
	ownCertificate := fmt.Sprintf("tls: {cert_file: %s, key_file: %s}\n", certFile, keyFile)
	presents := func(name string) error {
		conn, err := tls.Dial("tcp", address, &tls.Config{ServerName: name, InsecureSkipVerify: true})
		if err != nil {
			return err
		}
		defer conn.Close()
		return conn.ConnectionState().PeerCertificates[0].VerifyHostname(name)
	}
	issue := func(at time.Time, hosts ...string) {
		ca, caErr := pki.NewCA("company", at)
		key, request, keyErr := pki.NewKey()
		cert, err := ca.Issue(request, pki.Node{Cluster: "company", ID: "api"}, hosts, at)
		if err := errors.Join(caErr, keyErr, err); err != nil {
			t.Fatal(err)
		}
		for file, text := range map[string][]byte{certFile: cert, keyFile: key, caFile: ca.CertPEM()} {
			saveText(t, file, "\ufeff"+strings.ReplaceAll(string(text), "\n", "\r\n"))
		}
	}

	t.Run("invalid configurations change nothing", func(t *testing.T) {
		issue(time.Now().AddDate(-1, 0, 0), "expired.example")
		for line, want := range map[string]string{"lgo: {}": "did you mean", "hosts: ['a:1']": "without scheme or port",
			ownCertificate: "only valid from", strings.Replace(ownCertificate, keyFile, caFile, 1): "unencrypted PEM key"} {
			s.reload(t, "a", base+line, want)
			s.fails(t, 2, []string{want}, "config", "validate", s.conf["a"])
		}
		s.ok(t, "members")
	})
	t.Run("hosts, log level and own certificate", func(t *testing.T) {
		issue(time.Now(), "first.example")
		s.reload(t, "a", base+ownCertificate+"hosts: [added.example]\nlog: {level: debug}\nchecks: {period: 0}\n",
			"keys=[checks.period]")
		s.ok(t, "config", "validate", "--config", s.conf["a"])
		if err := errors.Join(presents("first.example"), presents("added.example")); err != nil {
			t.Error(err)
		}
		metrics := s.sendRequest(t, "GET", s.address("a")+"/metrics", s.vars["LOGGIA_TOKEN"], nil).body
		if got := strings.Count(metrics, "\nloggia_certificate_expiry_timestamp_seconds{"); got != 3 {
			t.Errorf("%d expiry metrics, want node, ca and api", got)
		}
		issue(time.Now(), "second.example", "127.0.0.1")
		eventually(t, "the new certificate, without a signal", func() error { return presents("second.example") })
		sloppy := s.user.with("LOGGIA_CACERT="+caFile+" ", "LOGGIA_ADDRESS="+address+", "+address+" ",
			"LOGGIA_TOKEN="+s.vars["LOGGIA_TOKEN"]+"\r\n")
		token := sloppy.ok(t, "members", "join-token", "--region", "d", "--ttl", "1d")

		// The join token pins the cluster's CA, although clients of this address get the operator's certificate.
		if err := os.MkdirAll(s.home("d"), 0o700); err != nil {
			t.Fatal(err)
		}
		s.configure(t, "d", fmt.Sprintf("join: ['%s'], token: %s", address, token), filepath.Join(s.home("d"), "store"), "")
		s.begin("d")
		s.ready(t, "d")
		s.reload(t, "a", base+"log: {level: debug}\n", "configuration reloaded")
	})
	t.Run("rotation", func(t *testing.T) {
		operator := s.at("b").with("LOGGIA_CACERT=" + caFile)
		saveText(t, caFile, s.ok(t, "operator", "ca", "export"))
		operator.ok(t, "operator", "ca", "prepare")
		operator.fails(t, 2, []string{"lacks the new CA"}, "operator", "ca", "activate")
		saveText(t, caFile, operator.ok(t, "operator", "ca", "export"))
		operator.ok(t, "operator", "ca", "activate")
		operator.ok(t, "operator", "ca", "retire")
		operator.ok(t, "operator", "gossip-key", "rotate")
		if status := s.ok(t, "operator", "ca", "status"); strings.Count(status, "current") != 4 {
			t.Errorf("want 4 current nodes:\n%s", status)
		}
	})
	t.Run("a clean shutdown logs no errors", func(t *testing.T) {
		offsets := map[string]int{}
		for region, d := range s.daemons {
			offsets[region] = len(loadText(t, d.log))
		}
		for _, region := range []string{"d", "a", "b", "c"} {
			s.daemons[region].stop(t)
			log := loadText(t, s.daemons[region].log)[offsets[region]:]
			for line := range strings.Lines(log) {
				if strings.Contains(line, "level=ERROR") {
					t.Errorf("%s: %s", region, line)
				}
			}
			if got := strings.Contains(log, "level=DEBUG"); got != (region == "a") {
				t.Errorf("%s: debug logging = %v", region, got)
			}
		}
	})
}

// reload replaces a server's configuration, sends SIGHUP and waits for a text in its log.
func (s *servers) reload(t *testing.T, region, configuration, want string) {
	t.Helper()
	d := s.daemons[region]
	offset := len(loadText(t, d.log))
	saveText(t, s.conf[region], configuration)
	d.signal(t, syscall.SIGHUP)
	eventually(t, want, func() error {
		if !d.running() {
			t.Fatalf("SIGHUP ended the server: %v", d.err)
		}
		if log := loadText(t, d.log)[offset:]; !strings.Contains(log, want) {
			return errors.New(log)
		}
		return nil
	})
}

func loadText(t *testing.T, file string) string {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func saveText(t *testing.T, file, text string) {
	t.Helper()
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
