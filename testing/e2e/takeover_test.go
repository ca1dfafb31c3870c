package e2e

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	v1 "loggia/api/v1"
	"loggia/testing/harness/seeded"
)

// runbook returns the command blocks of a section of the recovery page, and the number of its steps.
func runbook(t *testing.T, heading string) (blocks []string, steps int) {
	_, section, _ := strings.Cut(repositoryFile(t, "docs/operations/recovery.md"), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n##")
	steps = len(regexp.MustCompile(`(?m)^\d+\. `).FindAllString(section, -1))
	return shellBlocks(regexp.MustCompile(`(?m)^   `).ReplaceAllString(section, "")), steps
}

func TestTakeover(t *testing.T) {
	t.Parallel()
	followRestoreRunbook(t, []string{"a"}, nil)
}

// followRestoreRunbook loses all nodes after one change of each kind, and runs the manual's commands as they are written.
// A host follows a channel throughout.
func followRestoreRunbook(t *testing.T, regions []string, stores map[string]string) {
	dir, seed := t.TempDir(), seeded.Seed(t)
	newKey := func() string { return base64.StdEncoding.EncodeToString([]byte(rand.Text()+"padded")) + "\n" }
	keyFile := writeIn(t, dir, "region.key", newKey())
	encryption := fmt.Sprintf("encryption: {key_file: %s}\n", keyFile)
	s := startServersWith(t, regions, stores, encryption)
	files := map[string]string{}
	publish := func(name string, more ...string) {
		files[name] = image(t, filepath.Join(dir, fmt.Sprint("disk", len(files))), 1, seed+uint64(len(files)))
		s.ok(t, slices.Concat([]string{"publish", files[name], name, "--regions", strings.Join(regions, ",")}, more)...)
	}

	s.ok(t, "encryption-set", "create", "prod")
	publish("g/secret/1.0.0", "--encryption-set", "prod")
	publish("g/os/1.0.0")
	publish("g/os/2.0.0")
	publish("g/old/1.0.0")
	s.ok(t, "channel", "set", "g/old/stable", "1.0.0")
	signWithNewKey := func() {
		private, _ := keyFiles(t)
		s.ok(t, "sign", "g/os/1.0.0", "--key", private)
	}
	signWithNewKey()
	s.ok(t, "image", "update", "g/secret", "--require-encryption")
	s.ok(t, "channel", "set", "g/os/stable", "1.0.0")
	s.ok(t, "channel", "set", "g/os/stable", "2.0.0")
	s.ok(t, "channel", "set", "g/os/dev", "2.0.0")
	s.ok(t, "channel", "set", "g/os/dev", "1.0.0")
	s.ok(t, "channel", "set", "g/os/lts", "1.0.0", "--require-channel", "dev")
	s.ok(t, "retention", "set", "g/os", "--max-versions", "9", "--keep-released", "stable=365d")
	s.ok(t, "acl", "principal", "create", "ci", "--secret=false")
	s.ok(t, "acl", "role", "assign", "Channel Promoter", "ci", "--scope", "g/os/dev")
	job := s.with("LOGGIA_TOKEN=" + strings.TrimSpace(s.ok(t, "token", "create", "ci", "--principal", "ci")))
	host := user{environment(filepath.Join(dir, "host"))}
	hostFile := filepath.Join(dir, "host", "host.yaml")
	host.ok(t, "agent", "join", "--token-file", writeIn(t, dir, "token", s.ok(t, "host", "join-token", "--scope", "g")), "--name", "shop",
		"--follow", "g/os/stable", "--config", hostFile, "--driver", "directory", "--set", "path=images")
	start(t, filepath.Join(dir, "agent.log"), "agent", "--config", hostFile)
	backup := filepath.Join(dir, "backup")
	s.ok(t, "operator", "backup", backup)

	oldKey, _ := os.ReadFile(keyFile)
	currentKey := newKey()
	writeIn(t, dir, "region.key", string(oldKey)+currentKey)
	s.ok(t, "encryption-set", "rotate", "prod")
	publish("g/secret/2.0.0", "--encryption-set", "prod")
	publish("g/os/3.0.0")
	publish("later/os/1.0.0")
	s.ok(t, "version", "revoke", "later/os/1.0.0", "--reason", "withdrawn")
	s.ok(t, "channel", "set", "g/os/stable", "3.0.0")
	s.ok(t, "channel", "set", "g/os/stable", "--require-channel", "dev")
	s.ok(t, "channel", "set", "g/os/edge", "1.0.0", "--require-channel", "dev")
	s.ok(t, "version", "revoke", "g/os/2.0.0", "--reason", "unsafe")
	signatures := func() []v1.Signature { return read[[]v1.Signature](t, s.user, "signature", "list", "g/os/1.0.0") }
	s.ok(t, "signature", "delete", "g/os/1.0.0", signatures()[0].ID)
	signWithNewKey()
	signature := signatures()[0].ID
	s.ok(t, "version", "update", "g/os/1.0.0", "--exclude-from-latest")
	s.ok(t, "image", "update", "g/secret", "--require-encryption=false", "--default-encryption-set", "prod")
	s.ok(t, "gallery", "update", "g", "--description", "later")
	s.ok(t, "channel", "delete", "g/old/stable")
	s.ok(t, "version", "delete", "g/old/1.0.0")
	s.ok(t, "channel", "set", "g/secret/beta", "2.0.0")
	awaitContent(t, filepath.Join(dir, "host", "images", "os-stable.raw"), files["g/os/3.0.0"])
	writeIn(t, dir, "region.key", currentKey)
	for _, region := range regions {
		s.awaitText(t, "beta", "rescue", "list", "--config", s.conf[region])
	}

	ca, _ := os.ReadFile(s.vars["LOGGIA_CACERT"])
	for _, region := range regions {
		s.daemons[region].kill(t)
		if err := os.RemoveAll(filepath.Join(s.home(region), "node")); err != nil {
			t.Fatal(err)
		}
	}
	restore, first := runbook(t, "All nodes are lost")
	after, second := runbook(t, "After a recovery")
	if len(restore) != 1 || len(after) != 3 || first+second > 7 {
		t.Fatalf("the runbooks have %d steps, and the commands %q and %q", first+second, restore, after)
	}
	home := s.home(regions[0])
	runScript(t, s.user, home, strings.Replace(restore[0], "/backup/loggia-2026-12-23", backup, 1))
	s.begin(regions[0])
	s.ready(t, regions[0])
	for _, region := range regions[1:] {
		token := strings.TrimSpace(s.ok(t, "members", "join-token", "--region", region, "--seat", "voter"))
		text, _ := os.ReadFile(s.conf[region])
		writeIn(t, s.home(region), "loggia.yaml", regexp.MustCompile(`token: [^}]*`).ReplaceAllLiteralString(string(text), "token: "+token))
		s.begin(region)
		s.ready(t, region)
	}
	if now, _ := os.ReadFile(s.vars["LOGGIA_CACERT"]); string(now) != string(ca) {
		t.Error("clients know another CA")
	}

	s.awaitText(t, "operator takeover", "status")
	eventually(t, "every store to be read", func() error {
		if unread := read[v1.LaterChanges](t, s.user, "operator", "takeover").Unread; len(unread) > 0 {
			return fmt.Errorf("%+v", unread)
		}
		return nil
	})
	wantTexts(t, s.ok(t, "operator", "takeover"), "key default/prod", "revocation g/os/2.0.0", "deletion g/old/1.0.0",
		"version g/os/3.0.0", "version g/secret/2.0.0", "channel g/os/stable", "channel g/secret/beta")
	s.fails(t, 5, []string{"g/os/2.0.0", "revocation is not taken over"}, "operator", "downloads", "resume")
	s.fails(t, 2, []string{"exclude each other"}, "operator", "takeover", "--apply", "--dismiss")
	s.fails(t, 3, []string{"no later change"}, "operator", "takeover", "--apply", "nothing")
	s.fails(t, 5, []string{"1 change left"}, "operator", "takeover", "--apply", "later")
	s.fails(t, 5, []string{"changes left"}, "operator", "takeover", "--apply", "g/secret")
	wantTexts(t, s.ok(t, "operator", "takeover", "g/secret"), "requireEncryption was cleared", "--force")
	s.ok(t, "operator", "takeover", "--apply", "--force", "g/secret", "--config", s.conf[regions[0]])
	applied := runScript(t, s.user, home, after[0])
	wantTexts(t, applied, "Tokens, roles, shares", "settings g applied", "settings g/os/1.0.0 applied")
	if got := signatures(); strings.Contains(applied, "warning") || len(got) != 1 || got[0].ID != signature {
		t.Errorf("the signatures are %+v after:\n%s", got, applied)
	}
	if out := runScript(t, s.user, home, after[1]); strings.Contains(out, "warning") {
		t.Errorf("changes remain:\n%s", out)
	}
	runScript(t, s.user, home, after[2])

	out := filepath.Join(dir, "out")
	for name, want := range map[string]string{"g/secret/1.0.0": "g/secret/1.0.0", "g/secret/beta": "g/secret/2.0.0", "g/os/stable": "g/os/3.0.0"} {
		for _, region := range regions {
			emptyPullOutput(t, []string{"pull", "-o", out})
			eventually(t, name+" in "+region, func() error {
				if r := s.at(region).run(t, "pull", name, "-o", out); r.code != 0 {
					return fmt.Errorf("%s", r.err)
				}
				return nil
			})
			same(t, out, files[want])
		}
	}
	for _, name := range []string{"g/os/2.0.0", "later/os/1.0.0"} {
		s.fails(t, 5, []string{"revoked"}, "pull", name, "-o", out)
	}
	wantTexts(t, s.ok(t, "export", "g"), "stable: 365d")
	for _, channel := range []string{"g/os/lts", "g/os/edge"} { // from the backup, and from the stores
		s.fails(t, 5, []string{"dev, which has not served 3.0.0"}, "channel", "set", channel, "3.0.0")
	}
	publish("g/os/4.0.0")
	s.fails(t, 5, []string{"dev, which has not served 4.0.0"}, "channel", "set", "g/os/stable", "4.0.0")
	job.ok(t, "channel", "set", "g/os/dev", "4.0.0")
	job.fails(t, 4, nil, "channel", "set", "g/os/stable", "4.0.0")
	s.fails(t, 3, nil, "pull", "g/old/1.0.0", "-o", out)
	s.ok(t, "version", "restore", "g/old/1.0.0")
	s.ok(t, "pull", "g/old/1.0.0", "-o", out)
	same(t, out, files["g/old/1.0.0"])
	s.awaitText(t, "3.0.0", "host", "list", "g/os/stable")
	awaitContent(t, filepath.Join(dir, "host", "images", "os-stable.raw"), files["g/os/3.0.0"])
	eventually(t, "the problem to end", func() error {
		if status := s.ok(t, "status"); strings.Contains(status, "takeover") {
			return fmt.Errorf("%s", status)
		}
		return nil
	})
}
