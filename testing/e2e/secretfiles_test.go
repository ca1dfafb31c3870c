package e2e

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestSecretsGoToPrivateFiles redirects every command that prints a secret to a file that others could read.
func TestSecretsGoToPrivateFiles(t *testing.T) {
	t.Parallel()
	s := startServers(t, []string{"a"}, nil)
	s.ok(t, "publish", image(t, filepath.Join(s.dir, "disk"), 1, 1), "g/i/1.0.0")
	redirect := func(line, content string) (mode os.FileMode, saved, screen string) {
		t.Helper()
		file, err := os.Create(filepath.Join(t.TempDir(), "out"))
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		if _, err := file.WriteString(content); err != nil || file.Chmod(0o644) != nil {
			t.Fatal("cannot prepare the file: ", err)
		}

		master, slave := openTerminal(t)
		cmd := s.with("CI=").command(strings.Fields(line)...)
		cmd.Stdout, cmd.Stderr = file, slave
		err = cmd.Run()
		slave.Close()
		shown, _ := io.ReadAll(master) // it ends with an error once the terminal is closed
		info, statErr := file.Stat()
		if err != nil || statErr != nil {
			t.Fatalf("%s: %v, %v\n%s", line, err, statErr, shown)
		}
		return info.Mode().Perm(), strings.TrimSpace(loadText(t, file.Name())), string(shown)
	}

	for _, line := range []string{
		"members join-token --region b",
		"host join-token --scope g",
		"host add shop --scope g",
		"token create laptop -o json",
		"acl bootstrap",
		"acl principal create ci",
		"acl principal secret add ci",
		"feed create private --gallery g",
		"feed show private",
		"feed rotate private",
		"url g/i/1.0.0",
		"ui",
		"operator backup -",
	} {
		if mode, saved, screen := redirect(line, ""); mode != 0o600 || strings.Contains(screen, saved) {
			t.Errorf("%s: mode %v, and the terminal shows:\n%s", line, mode, screen)
		}
	}
	if mode, _, screen := redirect("token create other", "a log\n"); mode != 0o644 || !strings.Contains(screen, "other users can read") {
		t.Errorf("a file with content: mode %v, and the terminal shows:\n%s", mode, screen)
	}
	if mode, _, _ := redirect("gallery list", ""); mode != 0o644 {
		t.Errorf("a list got the mode %v", mode)
	}
}
