package e2e

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"loggia/internal/agefile/agetest"
)

func TestEncryptedBackupIsRestored(t *testing.T) {
	t.Parallel()
	s := startServers(t, []string{"a"}, nil)
	dir := t.TempDir()
	write := func(name string, content []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	public, private := agetest.NewKey()
	_, other := agetest.NewKey()
	key, wrongKey := write("key", []byte("\ufeff# mine\r\n"+private+"\r\n")), write("wrong", []byte(other))
	file := filepath.Join(dir, "backup")
	s.ok(t, "gallery", "create", "kept")

	s.fails(t, 2, []string{"--recipient"}, "operator", "backup", file, "--recipient", "")
	s.fails(t, 2, []string{"private key"}, "operator", "backup", file, "--recipients-file", key)
	s.ok(t, "operator", "backup", file, "--recipient", public)
	whole := contents(t, file)
	if !bytes.HasPrefix(whole, []byte("age-encryption.org/v1\n")) || bytes.Contains(whole, []byte("kept")) {
		t.Fatal("the backup is not encrypted")
	}
	truncated := write("truncated", whole[:len(whole)-1])

	s.daemons["a"].kill(t)
	if err := os.RemoveAll(filepath.Join(s.home("a"), "node")); err != nil {
		t.Fatal(err)
	}
	for _, command := range [][]string{{"operator", "verify-backup"}, {"operator", "restore", "--config", s.conf["a"]}} {
		s.fails(t, 2, []string{"is encrypted", "--identity"}, append(command, file)...)
		s.fails(t, 1, []string{"none of the private keys"}, append(command, file, "--identity", wrongKey)...)
		s.fails(t, 1, []string{"damaged"}, append(command, truncated, "--identity", key)...)
		s.ok(t, append(command, file, "--identity", wrongKey, "--identity", key)...)
	}
	s.begin("a")
	s.ready(t, "a")
	s.awaitText(t, "kept", "gallery", "list")
}
