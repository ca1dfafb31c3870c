package e2e

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	v1 "loggia/api/v1"
	"loggia/testing/harness/seeded"
)

// TestRevertedNode boots a sole node from earlier files, and gets the later changes back. Their encryption set is newer
// than those files, so the takeover must upload a copy.
func TestRevertedNode(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	keyFile := writeIn(t, dir, "region.key", base64.StdEncoding.EncodeToString([]byte(rand.Text()+"padded"))+"\n")
	s := startServersWith(t, []string{"a"}, nil, fmt.Sprintf("encryption: {key_file: %s}\n", keyFile))
	disk := image(t, filepath.Join(dir, "disk"), 1, seeded.Seed(t))
	s.ok(t, "publish", disk, "g/os/1.0.0")
	app := read[v1.Version](t, s.user, "app", "publish", writeIn(t, dir, "web.sh", "true\n"), "g/web/1.0.0", "--install", "true", "--remove", "true")
	restart := func() {
		s.begin("a")
		s.ready(t, "a")
	}
	data, snapshot := filepath.Join(s.home("a"), "node"), filepath.Join(dir, "snapshot")
	s.daemons["a"].stop(t)
	if err := os.CopyFS(snapshot, os.DirFS(data)); err != nil {
		t.Fatal(err)
	}
	restart()

	arm := func(method, id, body string) string {
		r := s.sendRequest(t, method, s.address("a")+id+"?api-version=2024-03-03", s.vars["LOGGIA_TOKEN"], []byte(body), "Content-Type", "application/json")
		return r.body
	}
	definition, actions := strings.TrimSuffix(app.ID, "/versions/1.0.0"), `{"customActions": [{"name": "ping", "script": "echo pong"}]}`
	arm("PATCH", definition, `{"properties": `+actions+`}`)
	arm("PATCH", app.ID, `{"properties": {"publishingProfile": `+actions+`}}`)
	s.ok(t, "encryption-set", "create", "prod")
	s.ok(t, "publish", disk, "g/secret/1.0.0", "--encryption-set", "prod")
	s.ok(t, "version", "revoke", "g/os/1.0.0", "--reason", "unsafe")
	for _, text := range []string{"unsafe", "g/secret/1.0.0"} {
		s.awaitText(t, text, "rescue", "list", "--config", s.conf["a"])
	}
	s.daemons["a"].stop(t)
	if err := errors.Join(os.RemoveAll(data), os.Rename(snapshot, data)); err != nil {
		t.Fatal(err)
	}

	s.begin("a")
	if code, log := s.daemons["a"].ended(t); code != 1 || !strings.Contains(log, "loggia operator recover --data "+data) {
		t.Fatalf("exit %d:\n%s", code, log)
	}
	if err := os.Truncate(s.daemons["a"].log, 0); err != nil { // its fatal error was expected
		t.Fatal(err)
	}
	wantTexts(t, s.run(t, "operator", "recover", "--data", data, "--yes").err, "Downloads are on hold", "Tokens, roles")
	restart()
	s.awaitText(t, "g/secret/1.0.0", "operator", "takeover")
	wantTexts(t, s.run(t, "operator", "gc", "--region", "a", "--accept-unexplained", "--dry-run", "--no-wait").err, "gives up any data of g/secret/1.0.0")

	s.ok(t, "encryption-set", "create", "prod")
	r := s.run(t, "operator", "takeover", "--apply", "--force", "g", "--config", s.conf["a"])
	if r.code != 0 || !strings.Contains(r.err, "needs room for a copy") {
		t.Fatalf("exit %d:\n%s%s", r.code, r.out, r.err)
	}
	out := filepath.Join(dir, "out")
	s.ok(t, "operator", "downloads", "resume")
	s.fails(t, 5, []string{"revoked"}, "pull", "g/os/1.0.0", "-o", out)
	s.ok(t, "pull", "g/secret/1.0.0", "-o", out)
	same(t, out, disk)
	for _, id := range []string{definition, app.ID} {
		wantTexts(t, arm("GET", id, ""), "echo pong")
	}
}
