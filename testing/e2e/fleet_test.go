package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"loggia/api/v1"
)

// startClient runs a long-lived client command.
func (u user) startClient(t *testing.T, args ...string) *daemon {
	t.Helper()
	dir := t.TempDir()
	connection := []string{"--address", u.value("LOGGIA_ADDRESS"), "--cacert", u.value("LOGGIA_CACERT"),
		"--token-file", writeIn(t, dir, "token", u.value("LOGGIA_TOKEN"))}
	return start(t, filepath.Join(dir, "log"), append(connection, args...)...)
}

func writeIn(t *testing.T, dir, name, content string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

func (d *daemon) awaitOutput(t *testing.T, text string) {
	t.Helper()
	eventually(t, "the output "+text, func() error {
		running, output := d.running(), loadText(t, d.log)
		if strings.Contains(output, text) {
			return nil
		}
		if !running {
			t.Fatalf("ended without printing %q", text)
		}
		return fmt.Errorf("so far: %s", output)
	})
}

func TestPullFollow(t *testing.T) {
	t.Parallel()
	c, dir := startDev(t, "a"), t.TempDir()
	first := image(t, filepath.Join(dir, "first"), 4, 1)
	second := duplicate(t, first, filepath.Join(dir, "second"))
	edit(t, second, mib, []byte("changed"))
	c.ok(t, "publish", first, "g/i/1.0.0")
	out, held := filepath.Join(dir, "template.qcow2"), filepath.Join(dir, "held")
	args := []string{"pull", "g/i/latest", "-o", out, "--format", "qcow2", "--follow", "--interval", "1s",
		"--exec", `mkdir "$LOGGIA_FILE.tried" 2>/dev/null && exit 3; echo "hook $LOGGIA_VERSION"`}
	follower := c.startClient(t, args...)
	follower.awaitOutput(t, "exit status 3")
	follower.awaitOutput(t, "hook 1.0.0")
	c.fails(t, 2, []string{"another"}, args...)
	c.fails(t, 2, []string{"latest"}, "pull", "g/i/1.0.0", "-o", out, "--follow")
	c.fails(t, 2, []string{"--follow"}, "pull", "g/i/latest", "-o", out, "--exec", "true")
	if err := os.Link(out, held); err != nil {
		t.Fatal(err)
	}
	follower.stop(t)

	follower = c.startClient(t, args...)
	c.ok(t, "publish", second, "g/i/2.0.0")
	follower.awaitOutput(t, "hook 2.0.0")
	c.ok(t, "verify", out, "g/i/2.0.0")
	c.ok(t, "verify", held, "g/i/1.0.0")
	if output := loadText(t, follower.log); strings.Contains(output, "1.0.0") || !strings.Contains(output, "KiB fetched") {
		t.Errorf("want only a delta pull of 2.0.0 after the restart:\n%s", output)
	}
	c.ok(t, "version", "delete", "g/i/2.0.0")
	follower.awaitOutput(t, "hook 1.0.0")
	c.ok(t, "verify", out, "g/i/1.0.0")
}

func TestAppCommands(t *testing.T) {
	t.Parallel()
	c, dir := startDev(t, "a"), t.TempDir()
	vm := c.with("LOGGIA_APP_DIR="+filepath.Join(dir, "apps"), "OUT="+filepath.Join(dir, "out"))
	script := writeIn(t, dir, "script", "#!/bin/sh\necho \"$1 $(cat web_config)$LOGGIA_TOKEN\" >>\"$OUT\"\n")
	web := read[v1.Version](t, c.user, "app", "publish", script, "g/web/1.0.0", "--config", writeIn(t, dir, "config", "port=80"),
		"--install", "./web install", "--remove", "./web remove", "--rerun-after-reboot")
	c.ok(t, "app", "publish", script, "g/bad/1.0.0", "--install", "echo no space >&2; exit 42", "--remove", "true")
	c.ok(t, "app", "publish", script, "g/win/1.0.0", "--install", "i", "--remove", "r", "--os-type", "Windows")
	c.fails(t, 2, []string{"--package-file-name"}, "app", "publish", script, "g/web/2.0.0", "--install", "i", "--remove", "r",
		"--package-file-name", "../x")

	vm.fails(t, 2, []string{"Windows"}, "app", "install", "g/win/latest")
	vm.fails(t, 42, []string{"code 42", "no space", "g/web: skipped"}, "app", "install", "g/bad/latest", "g/web/latest")
	vm.fails(t, 3, []string{"not installed"}, "app", "update", "g/web/latest")
	vm.fails(t, 2, []string{"g/web/latest"}, "app", "update", "g/web")
	vm.fails(t, 42, nil, "app", "install", "g/bad/latest", web.ID, "--keep-going")

	azure := newARM(t, c, "a")
	for id, properties := range map[string]string{
		strings.TrimSuffix(web.ID, "/versions/1.0.0"): `{"customActions": [{"name": "ping", "script": "echo pong"}]}`,
		web.ID: `{"publishingProfile": {"customActions": [{"name": "greet", "script": "echo \"$WORD $WHO\"",
			"parameters": [{"name": "WORD", "defaultValue": "hello"}, {"name": "WHO", "required": true}]}]}}`,
	} {
		azure.want(200, "", "PATCH", id, `{"properties": `+properties+`}`)
	}
	vm.ok(t, "app", "update", "g/web/latest")
	vm.ok(t, "app", "update", "g/web", "--description", "Web server")

	offline := vm.with("LOGGIA_ADDRESS=")
	offline.fails(t, 2, []string{"WHO", "required"}, "app", "run", "g/web", "greet")
	got := offline.ok(t, "app", "run", "g/web", "ping") + offline.ok(t, "app", "run", "g/web", "greet", "--param", "WHO=$(id)")
	if got != "ponghello $(id)" {
		t.Errorf("custom actions printed %q", got)
	}
	status := offline.ok(t, "app", "status", "-o", "json")
	if !strings.Contains(status, `"exitCode": 42`) || !strings.Contains(status, `"rerunAfterReboot": true`) {
		t.Errorf("status: %s", status)
	}
	offline.ok(t, "app", "remove", "g/web", "g/bad")
	offline.fails(t, 3, nil, "app", "status", "g/web")
	if got := loadText(t, vm.value("OUT")); got != "install port=80\nremove port=80\n" {
		t.Errorf("the scripts wrote %q", got)
	}
}
