package e2e

import (
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"loggia/api/v1"
	"loggia/testing/harness/ciissuer"
	"loggia/testing/harness/signer"
)

// keyFiles writes a new key pair.
func keyFiles(t *testing.T) (private, public string) {
	key, dir := signer.New(t), t.TempDir()
	return writeIn(t, dir, "key.pem", key.PrivatePEM), writeIn(t, dir, "pub.pem", string(key.Public.PEM()))
}

func TestSignaturesAndServiceLogins(t *testing.T) {
	t.Parallel()
	c := startDev(t, "a")
	disk := image(t, filepath.Join(c.dir, "disk"), 2, 1)
	key, pub := keyFiles(t)
	_, otherPub := keyFiles(t)
	out := filepath.Join(c.dir, "out")
	refused := func(t *testing.T, u user, why string, args ...string) {
		t.Helper()
		_ = os.Remove(out)
		u.fails(t, 9, []string{why}, args...)
		if _, err := os.Stat(out); err == nil {
			t.Errorf("%v left its output", args)
		}
	}
	pull := func(name string, more ...string) []string {
		return append([]string{"pull", name, "-o", out, "--verify-key", pub}, more...)
	}

	t.Run("images", func(t *testing.T) {
		c.ok(t, "publish", disk, "g/i/1.0.0")
		c.ok(t, "pull", "g/i/1.0.0", "-o", out+".seed") // a known image
		refused(t, c.user, "not signed", pull("g/i/1.0.0", "--seed", out+".seed")...)
		refused(t, c.user, "not signed", pull("g/i/latest", "--follow")...)
		refused(t, c.user, "not signed", "nbd", "g/i/1.0.0", "--socket", out, "--verify-key", pub)
		c.fails(t, 2, []string{"--verify-key"}, "pull", "g/i/1.0.0", "-o", out, "--verify-key", "")
		c.fails(t, 2, []string{"number"}, "sign", "g/i/latest", "--key", key)

		c.ok(t, "sign", "g/i/1.0.0", "--key", key)
		refused(t, c.user, "other keys", "pull", "g/i/1.0.0", "-o", out, "--verify-key", otherPub)
		c.ok(t, pull("g/i/latest", "--verify-key", otherPub)...)
		same(t, out, disk)

		// A seed that changed behind the cache's back must not reach the output.
		seed, err := os.Stat(out + ".seed")
		if err != nil {
			t.Fatal(err)
		}
		edit(t, out+".seed", mib, []byte("not what was signed"))
		if err := os.Chtimes(out+".seed", seed.ModTime(), seed.ModTime()); err != nil {
			t.Fatal(err)
		}
		c.ok(t, pull("g/i/1.0.0", "--seed", out+".seed")...)
		same(t, out, disk)
		c.startClient(t, "nbd", "g/i/1.0.0", "--socket", filepath.Join(t.TempDir(), "s"), "--cache", t.TempDir(),
			"--verify-key", pub).awaitOutput(t, "msg=serving")

		bundle := writeIn(t, c.dir, "bundle", c.ok(t, "signature", "export", "g/i/1.0.0"))
		c.ok(t, "version", "copy", "g/i/1.0.0", "g/i/1.0.1")
		c.fails(t, 9, []string{"g/i/1.0.1"}, "sign", "g/i/1.0.1", "--bundle", bundle)
		c.ok(t, "version", "delete", "g/i/1.0.1")

		c.ok(t, "publish", disk, "mirror/i/1.0.0")
		c.ok(t, "sign", "mirror/i/1.0.0", "--bundle", bundle, "--signed-as", "g/i")
		refused(t, c.user, "--signed-as", pull("mirror/i/1.0.0")...)
		c.ok(t, pull("mirror/i/1.0.0", "--signed-as", "g/i")...)

		c.ok(t, "version", "delete", "g/i/1.0.0")
		c.ok(t, "publish", image(t, disk, 2, 2), "g/i/1.0.0")
		refused(t, c.user, "not signed", pull("g/i/1.0.0")...)
		c.fails(t, 9, nil, "sign", "g/i/1.0.0", "--bundle", bundle)
	})

	t.Run("follow", func(t *testing.T) {
		c.ok(t, "publish", disk, "g/f/1.0.0")
		c.ok(t, "sign", "g/f/1.0.0", "--key", key)
		host := c.startClient(t, "pull", "g/f/latest", "-o", out+".followed", "--verify-key", pub, "--follow", "--interval", "1s")
		host.awaitOutput(t, "is now version 1.0.0")
		next := image(t, filepath.Join(c.dir, "next"), 2, 3)
		c.ok(t, "publish", next, "g/f/1.1.0")
		host.awaitOutput(t, "not signed")
		same(t, out+".followed", disk)
		c.ok(t, "sign", "g/f/1.1.0", "--key", key)
		host.awaitOutput(t, "is now version 1.1.0")
		same(t, out+".followed", next)
	})

	t.Run("applications", func(t *testing.T) {
		publish := func(script string) {
			c.ok(t, "app", "publish", disk, "g/agent/1.0.0", "--install", script, "--remove", "true")
		}
		install := []string{"app", "install", "g/agent/latest", "--verify-key", pub, "--state-dir", t.TempDir()}
		publish("touch " + out)
		refused(t, c.user, "not signed", install...)
		refused(t, c.user, "not signed", "app", "pull", "g/agent/1.0.0", "-o", out, "--verify-key", pub)
		c.ok(t, "sign", "g/@agent/1.0.0", "--key", key)
		c.ok(t, install...)
		if _, err := os.Stat(out); err != nil {
			t.Errorf("the script did not run: %v", err)
		}
		bundle := writeIn(t, c.dir, "bundle", c.ok(t, "signature", "export", "g/@agent/1.0.0"))
		c.ok(t, "version", "delete", "g/@agent/1.0.0")
		publish("echo another script")
		c.fails(t, 9, nil, "sign", "g/@agent/1.0.0", "--bundle", bundle)
	})

	t.Run("shared galleries", func(t *testing.T) {
		sub, _, consumer := c.secondTenant(t)
		c.ok(t, "publish", disk, "direct/i/1.0.0")
		c.ok(t, "share", "add", "direct", "--subscription-ids", sub.ID)
		c.ok(t, "publish", disk, "hidden/i/1.0.0")
		c.ok(t, "share", "community", "hidden", "--prefix", "public", "--publisher-email", "images@example.org",
			"--publisher-url", "https://example.org", "--eula", "https://example.org/terms")
		public := read[v1.Signature](t, c.user, "sign", "hidden/i/1.0.0", "--key", key).CommunityName
		c.ok(t, "sign", "direct/i/1.0.0", "--key", key)
		for _, name := range []string{"community:" + public, "shared:" + c.vars["LOGGIA_SUBSCRIPTION"] + "-DIRECT"} {
			consumer.ok(t, pull(name+"/i/latest")...)
			if got := read[[]v1.Signature](t, consumer, "signature", "list", name+"/i/1.0.0"); len(got) != 1 || got[0].CreatedBy != "" {
				t.Errorf("%s shows %+v", name, got)
			}
			consumer.fails(t, 4, []string{"read-only"}, "sign", name+"/i/1.0.0", "--key", key)
		}
	})

	t.Run("service principals", func(t *testing.T) {
		ci := ciissuer.Start(t, httptest.NewTLSServer)
		p := read[program](t, c.user, "acl", "principal", "create", "ci")
		job := c.with("LOGGIA_TOKEN=", "LOGGIA_CLIENT_ID="+p.ClientID, "LOGGIA_CLIENT_SECRET=", "XDG_CONFIG_HOME="+t.TempDir())
		isCI := func(u user) {
			t.Helper()
			if me := u.ok(t, "whoami"); !strings.Contains(me, p.ID) {
				t.Errorf("logged in as %s", me)
			}
		}
		isCI(job.with("LOGGIA_CLIENT_SECRET=" + p.ClientSecret))
		job.with("LOGGIA_CLIENT_SECRET=wrong").fails(t, 4, []string{"LOGGIA_CLIENT_SECRET"}, "whoami")
		job.ok(t, "context", "add", "other")
		job.with("LOGGIA_CLIENT_SECRET="+p.ClientSecret).fails(t, 4, nil, "whoami", "--context", "other")

		token := writeIn(t, c.dir, "jwt", ci.Token(time.Now(), nil)+"\n")
		job.fails(t, 4, []string{ciissuer.Subject}, "login", "--federated-token-file", token)
		c.ok(t, "acl", "principal", "federation", "add", "ci", "main", "--issuer", ci.URL, "--subject", ciissuer.Subject,
			"--issuer-ca", writeIn(t, c.dir, "ci.crt", string(ci.CACert())))
		isCI(job.with("LOGGIA_FEDERATED_TOKEN_FILE=" + token))
		job.fails(t, 2, []string{"one JWT"}, "login", "--federated-token-file", key)
		job.ok(t, "login", "--federated-token-file", token)
		isCI(job)
		c.ok(t, "acl", "principal", "federation", "remove", "ci", "main")
		job.fails(t, 4, nil, "login", "--federated-token-file", token)
	})
}
