package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// repository is a Git repository with a module, in a temporary directory.
type repository struct {
	options
	t *testing.T
}

func newRepository(t *testing.T) repository {
	// A Git hook sets these, and they would direct the test's commits to the real repository.
	for _, name := range []string{"GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE"} {
		t.Setenv(name, "")
		os.Unsetenv(name)
	}
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	t.Setenv("GIT_CONFIG_NOSYSTEM", "1")
	r := repository{options{root: t.TempDir(), goCommand: "go", base: "main", always: []string{"./rules"}}, t}
	r.git("init", "--initial-branch=main")
	r.write("go.mod", "module m\ngo 1.27\n")
	r.write(".gitignore", "*.log\n")
	return r
}

func (r repository) git(args ...string) {
	r.t.Helper()
	if _, err := r.output("git", args...); err != nil {
		r.t.Fatal(err)
	}
}

func (r repository) commit() {
	r.t.Helper()
	r.git("add", "--all")
	r.git("-c", "user.name=Test", "-c", "user.email=test@example.com", "commit", "--message=change")
}

func (r repository) write(file, text string) {
	r.t.Helper()
	file = filepath.Join(r.root, file)
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		r.t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		r.t.Fatal(err)
	}
}

func (r repository) expect(when, want string) {
	r.t.Helper()
	packages, err := r.selected()
	if got := strings.Join(packages, " "); err != nil || got != want {
		r.t.Errorf("%s: got %q, %v, want %q", when, got, err, want)
	}
}

func TestSelectionInARepository(t *testing.T) {
	r := newRepository(t)
	for _, name := range []string{"committed", "edited", "ignored", "moved", "rules", "upstream"} {
		r.write(name+"/a.go", "package "+name)
	}
	r.write("user/a.go", `package user; import _ "m/moved"`)
	r.write("tagged/a_test.go", "//go:build full\n\npackage tagged\nimport _ \"m/edited\"")
	r.commit()
	r.git("branch", "work")
	r.write("upstream/b.go", "package upstream")
	r.commit()
	r.git("switch", "work")
	r.write("ignored/run.log", "")
	r.expect("only the base has moved", "./rules")

	r.write("committed/b.go", "package committed")
	r.commit()
	r.git("mv", "moved", "renamed")
	r.write("edited/a.go", "package edited; this does not compile")
	r.write("untracked/größe 1.go", "package untracked")
	r.write("rules/b.go", "package rules")
	r.expect("all kinds of change", "./committed ./edited ./renamed ./rules ./untracked ./user")

	r.base, r.tags = "HEAD", "full"
	r.expect("uncommitted, with tags", "./edited ./renamed ./rules ./tagged ./untracked ./user")
}

func TestUnknownBaseIsAnError(t *testing.T) {
	r := newRepository(t)
	r.commit()
	r.base = "trunk"
	if packages, err := r.selected(); err == nil {
		t.Errorf("selected %q", packages)
	}
}
