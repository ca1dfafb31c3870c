package e2e

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"loggia/api/v1"
)

// pipe runs two commands with a pipe between them, and returns the result of the second.
func pipe(t *testing.T, from user, first []string, to user, second ...string) result {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	var log, out, errs bytes.Buffer
	writer, reader := from.command(first...), to.command(second...)
	writer.Stdout, writer.Stderr = w, &log
	reader.Stdin, reader.Stdout, reader.Stderr = r, &out, &errs
	if err := errors.Join(writer.Start(), reader.Start(), w.Close(), r.Close()); err != nil {
		t.Fatal(err)
	}
	_ = reader.Wait() // the result has its exit code
	if err := writer.Wait(); err != nil {
		t.Logf("%v: %v\n%s", first, err, &log)
	}
	return result{t, second, reader.ProcessState.ExitCode(), out.String(), errs.String()}
}

func contents(t *testing.T, path string) []byte {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestBundles(t *testing.T) {
	t.Parallel()
	hq, site, dir := startDev(t, "hq"), startDev(t, "site"), t.TempDir()
	offline := user{environment(filepath.Join(dir, "state"))}
	at := func(name string) string { return filepath.Join(dir, name) }
	key, pub := keyFiles(t)
	_, otherPub := keyFiles(t)
	old, data, out := image(t, at("old"), 4, 1), image(t, at("data"), 1, 2), at("out")
	next := duplicate(t, old, at("next"))
	for offset := int64(5000); offset < 2*mib; offset += 20000 {
		edit(t, next, offset, []byte("patched"))
	}
	hq.ok(t, "gallery", "create", "golden")
	hq.ok(t, "image", "create", "golden/os", "--architecture", "Arm64")
	hq.ok(t, "publish", old, "golden/os/1.0.0")
	hq.ok(t, "publish", next, "golden/os/1.1.0", "--data-disk", "2="+data, "--tag", "build=7", "--tag", "stage=test", "--sha256")
	hq.ok(t, "sign", "golden/os/1.1.0", "--key", key)
	full, update := at("full.bundle"), at("update.bundle")
	hq.ok(t, "bundle", "create", "golden/os/1.1.0", "-o", full)
	hq.ok(t, "bundle", "create", "golden/os/latest", "--base", "golden/os/1.0.0", "-o", update)
	if size := len(contents(t, update)); size > mib+mib/10 { // the data disk is 1 MiB of noise
		t.Errorf("the update has %d bytes", size)
	}

	t.Run("refusals store nothing", func(t *testing.T) {
		good := contents(t, full)
		altered := bytes.Clone(good)
		altered[len(altered)/2]++
		for _, c := range []struct {
			file string
			code int
			why  string
		}{
			{writeIn(t, dir, "cut", string(good[:len(good)-1])), 9, "truncated"},
			{writeIn(t, dir, "altered", string(altered)), 9, "altered"},
			{old, 2, "not a Loggia bundle"},
			{update, 3, "base golden/os/1.0.0"},
		} {
			site.fails(t, c.code, []string{c.file, c.why}, "bundle", "import", c.file)
			offline.fails(t, c.code, []string{c.file, c.why}, "bundle", "extract", c.file, "-o", out)
		}
		offline.fails(t, 9, []string{"truncated"}, "bundle", "show", at("cut"))
		offline.fails(t, 3, []string{"other content"}, "bundle", "extract", update, "-o", out, "--seed", next)
		offline.fails(t, 9, []string{"other keys"}, "bundle", "extract", full, "-o", out, "--verify-key", otherPub)
		offline.fails(t, 2, []string{"bundle itself"}, "bundle", "extract", full, "-o", full)
		site.fails(t, 9, []string{"other keys"}, "bundle", "import", full, "--verify-key", otherPub)
		site.fails(t, 2, []string{"--drop-signatures"}, "bundle", "import", full, "golden/os/2.0.0")
		pipe(t, hq.user, []string{"bundle", "create", "golden/os/9.9.9", "-o", "-"}, site.user, "bundle", "import", "-").failed(9, "empty")
		if list := site.ok(t, "gallery", "list"); strings.Contains(list, "golden") {
			t.Errorf("a refused import left a gallery:\n%s", list)
		}
		if left, _ := filepath.Glob(at("*out*")); len(left) > 0 {
			t.Errorf("a refused extract left %v", left)
		}
	})

	t.Run("extract", func(t *testing.T) {
		offline.ok(t, "bundle", "extract", update, "-o", duplicate(t, old, out), "--seed", out, "--verify-key", pub)
		same(t, out, next)
		offline.ok(t, "bundle", "extract", update, "-o", out, "--disk", "2", "--format", "qcow2")
		hq.ok(t, "verify", out, "golden/os/1.1.0", "--disk", "2")
		r := pipe(t, hq.user, []string{"bundle", "create", "golden/os/1.0.0", "-o", "-"}, offline, "bundle", "extract", "-", "-o", "-")
		if r.failed(0); r.out != string(contents(t, old)) {
			t.Error("the streamed disk differs")
		}
		if shown := read[struct{ Name, Base string }](t, offline, "bundle", "show", update); shown.Name != "golden/os/1.1.0" ||
			shown.Base != "golden/os/1.0.0" {
			t.Errorf("shown as %+v", shown)
		}
	})

	t.Run("one pipe between two clusters", func(t *testing.T) {
		pipe(t, hq.user, []string{"bundle", "create", "golden/os/1.0.0", "-o", "-"}, site.user, "bundle", "import", "-").failed(0)
		pipe(t, hq.user, []string{"bundle", "create", "golden/os/1.1.0", "--base", "golden/os/1.0.0", "-o", "-"},
			site.user, "bundle", "import", "-", "--verify-key", pub, "--tag", "stage=prod").failed(0)
		site.ok(t, "pull", "golden/os/latest", "-o", out, "--verify-key", pub)
		same(t, out, next)
		first := read[v1.Version](t, site.user, "version", "show", "golden/os/1.1.0")
		if !reflect.DeepEqual(first.Tags, map[string]string{"build": "7", "stage": "prod"}) || len(first.Disks) != 2 ||
			first.Disks[1].SHA256 != flat(t, data) {
			t.Errorf("imported as %+v", first)
		}
		if got := read[v1.Image](t, site.user, "image", "show", "golden/os"); got.Architecture != "Arm64" {
			t.Errorf("the definition is %+v", got)
		}

		// A second import writes nothing, so neither a lock nor the loss of the base matters.
		site.ok(t, "version", "delete", "golden/os/1.0.0")
		site.ok(t, "lock", "create", "frozen", "golden", "--level", "ReadOnly")
		if again := read[v1.Version](t, site.user, "bundle", "import", update); again.ETag != first.ETag {
			t.Errorf("a second import changed the version to %+v", again)
		}
		site.fails(t, 9, []string{"truncated"}, "bundle", "import", at("cut"))
		site.fails(t, 5, []string{"frozen"}, "bundle", "import", full, "golden/os/2.0.0", "--drop-signatures")
	})

	t.Run("another name", func(t *testing.T) {
		site.ok(t, "publish", old, "local/linux/0.9.0")
		site.fails(t, 5, []string{"architecture", "Arm64"}, "bundle", "import", full, "local/linux/1.1.0")
		site.fails(t, 9, []string{"--signed-as"}, "bundle", "import", update, "local/arm/1.1.0", "--verify-key", pub)
		site.fails(t, 3, []string{"--base"}, "bundle", "import", update, "local/arm/1.1.0")
		site.ok(t, "bundle", "import", update, "local/arm/1.1.0", "--base", "local/linux/0.9.0",
			"--verify-key", pub, "--signed-as", "golden/os")
		site.ok(t, "signature", "verify", "local/arm/1.1.0", "--verify-key", pub, "--signed-as", "golden/os")
		site.ok(t, "bundle", "create", "local/arm/1.1.0", "-o", at("onward"))
		offline.ok(t, "bundle", "extract", at("onward"), "-o", out, "--verify-key", pub, "--signed-as", "golden/os")
		site.fails(t, 9, []string{"give the destination"}, "bundle", "import", at("onward"), "--verify-key", pub, "--signed-as", "golden/os")
		site.fails(t, 2, []string{"loggia bundle import"}, "publish", full, "local/arm/3.0.0")

		// The identifier of golden/os is now taken in this gallery.
		site.ok(t, "bundle", "import", full, "local/arm2/1.0.0", "--drop-signatures")
		hq.ok(t, "bundle", "create", "golden/os/1.0.0", "-o", at("old.bundle"))
		site.fails(t, 5, []string{"different content"}, "bundle", "import", at("old.bundle"), "local/arm2/1.0.0")
	})

	t.Run("applications", func(t *testing.T) {
		pkg := writeIn(t, dir, "pkg", "not a multiple of 512 bytes")
		hq.ok(t, "app", "publish", pkg, "apps/agent/1.0.0", "--config", pub, "--install", "echo in", "--remove", "echo out")
		hq.ok(t, "sign", "apps/@agent/1.0.0", "--key", key)
		hq.ok(t, "bundle", "create", "apps/@agent/latest", "-o", at("app"))
		site.fails(t, 2, []string{"application"}, "bundle", "import", at("app"), "apps/agent/1.0.0")
		for range 2 {
			site.ok(t, "bundle", "import", at("app"), "--verify-key", pub)
		}
		site.ok(t, "app", "pull", "apps/agent/1.0.0", "-o", out, "--verify-key", pub)
		same(t, out, pkg)
		offline.ok(t, "bundle", "extract", at("app"), "--disk", "1", "-o", out)
		same(t, out, pub)

		hq.ok(t, "deploy", "-f", writeIn(t, dir, "actions.json", `{"contentVersion": "1.0.0.0",
			"$schema": "https://schema.management.azure.com/schemas/2019-04-01/deploymentTemplate.json#",
			"resources": [{"type": "Microsoft.Compute/galleries/applications", "apiVersion": "2024-03-03", "name": "apps/agent",
				"location": "hq", "properties": {"supportedOSType": "Linux", "customActions": [{"name": "x", "script": "true"}]}}]}`))
		hq.fails(t, 5, []string{"custom actions"}, "bundle", "create", "apps/@agent/1.0.0", "-o", at("app"))
	})

	t.Run("encryption", func(t *testing.T) {
		hq.ok(t, "encryption-set", "create", "set")
		hq.ok(t, "publish", data, "secret/os/1.0.0", "--encryption-set", "set")
		hq.fails(t, 5, []string{"--allow-plaintext"}, "bundle", "create", "secret/os/1.0.0", "-o", at("secret"))
		hq.ok(t, "bundle", "create", "secret/os/1.0.0", "-o", at("secret"), "--allow-plaintext")
		for _, flag := range []string{"--wait=all", "--no-defaults"} {
			site.fails(t, 5, []string{"--encryption-set", "--allow-plaintext"}, "bundle", "import", at("secret"), "open/os/1.0.0", flag)
		}
		site.ok(t, "bundle", "import", at("secret"), "open/os/1.0.0", "--allow-plaintext")
		site.ok(t, "encryption-set", "create", "set")
		site.ok(t, "bundle", "import", at("secret"), "open/os/1.1.0", "--encryption-set", "set")
		if v := read[v1.Version](t, site.user, "bundle", "import", at("secret"), "open/os/1.2.0"); !v.Encrypted {
			t.Errorf("imported without the inherited set: %+v", v)
		}
		site.ok(t, "gallery", "create", "secret")
		site.ok(t, "image", "create", "secret/os")
		site.ok(t, "image", "update", "secret/os", "--require-encryption")
		site.fails(t, 5, []string{"requires encryption"}, "bundle", "import", at("secret"), "--allow-plaintext")
		site.ok(t, "image", "update", "secret/os", "--default-encryption-set", "set")
		if v := read[v1.Version](t, site.user, "bundle", "import", at("secret")); !v.Encrypted {
			t.Errorf("imported as %+v", v)
		}
	})

	t.Run("community galleries and quotas", func(t *testing.T) {
		hq.ok(t, "publish", data, "public/os/1.0.0")
		id := read[struct{ UniqueID string }](t, hq.user, "share", "community", "public", "--prefix", "example", "--eula", "terms",
			"--publisher-email", "images@example.org", "--publisher-url", "https://example.org").UniqueID
		hq.ok(t, "sign", "public/os/1.0.0", "--key", key)
		hq.ok(t, "bundle", "create", id+"/Images/os/Versions/latest", "-o", at("community"))
		site.fails(t, 2, []string{"of your own"}, "bundle", "import", at("community"))
		site.ok(t, "bundle", "import", at("community"), "vendor/os/1.0.0", "--verify-key", pub,
			"--signed-as", "community:"+filepath.Base(id)+"/os")
		site.ok(t, "quota", "set", "DiskSize", "2MiB", "--all-subscriptions")
		site.fails(t, 5, []string{"DiskSize"}, "bundle", "import", full, "vendor/large/1.1.0")
	})

	t.Run("rights, sharing, channels and revocation", func(t *testing.T) {
		reader := read[program](t, site.user, "acl", "principal", "create", "reader")
		site.ok(t, "acl", "role", "assign", "Reader", reader.ID)
		token := read[v1.Token](t, site.user, "token", "create", "reader", "--principal", reader.ID)
		site.with("LOGGIA_TOKEN="+token.Secret).fails(t, 4, nil, "bundle", "import", full, "open/other/1.1.0")
		sub, _, guest := hq.secondTenant(t)
		guest.fails(t, 3, nil, "bundle", "create", "golden/os/1.1.0", "-o", at("shared"))
		id := read[struct{ UniqueID string }](t, hq.user, "share", "add", "golden", "--subscription-ids", sub.ID).UniqueID
		hq.ok(t, "channel", "set", "golden/os/stable", "1.1.0")
		guest.ok(t, "bundle", "create", id+"/Images/os/Versions/stable", "--base", id+"/Images/os/Versions/1.0.0", "-o", at("shared"))
		offline.ok(t, "bundle", "extract", at("shared"), "-o", out, "--seed", old, "--verify-key", pub)
		same(t, out, next)
		hq.ok(t, "version", "revoke", "golden/os/1.0.0", "--reason", "CVE")
		hq.fails(t, 5, []string{"revoked: CVE"}, "bundle", "import", full, "golden/os/1.0.0", "--drop-signatures")
		hq.fails(t, 5, []string{"revoked"}, "bundle", "create", "golden/os/1.0.0", "-o", at("revoked"))
		guest.fails(t, 5, []string{"revoked"}, "bundle", "create", id+"/Images/os/Versions/1.0.0", "-o", at("revoked"))
	})
}
