package member

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"loggia/gallery"
)

var replacedFiles = []string{file, keyringFile, caFile, keyFile, certFile, "admin.token", "raft/log.db"}

func fillFiles(t *testing.T, d Dir, content string, names ...string) {
	t.Helper()
	for _, name := range names {
		if err := os.WriteFile(d.path(name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// drafted returns a directory whose files all contain "old", with a draft whose files all contain "new".
func drafted(t *testing.T) Dir {
	d := Dir(t.TempDir())
	if err := d.Make(); err != nil {
		t.Fatal(err)
	}
	fillFiles(t, d, "old", append([]string{sealFile, "raft/uptime"}, replacedFiles...)...)
	fillFiles(t, d, "kept", "encryption.key")
	draft, err := d.DraftReplacement()
	if err != nil {
		t.Fatal(err)
	}
	fillFiles(t, draft, "new", replacedFiles...)
	return d
}

func checkFinishes(t *testing.T, d Dir, want string) {
	t.Helper()
	if err := errors.Join(d.FinishReplacement(), d.FinishReplacement()); err != nil {
		t.Fatal(err)
	}
	for _, name := range replacedFiles {
		if got, err := os.ReadFile(d.path(name)); string(got) != want {
			t.Errorf("%s has %q, want %q (%v)", name, got, want, err)
		}
	}
}

func TestUncommittedReplacementChangesNothing(t *testing.T) {
	d := drafted(t)
	checkFinishes(t, d, "old")
	draft, err := d.DraftReplacement()
	if _, stale := os.Stat(draft.path(file)); err != nil || stale == nil {
		t.Errorf("a second draft must start empty: %v", err)
	}
}

func TestReplacementSurvivesACrashAtEachStep(t *testing.T) {
	for done := range len(Dir("").replacementSteps()) + 1 {
		d := drafted(t)
		err := d.CommitReplacement()
		for _, step := range d.replacementSteps()[:done] {
			err = errors.Join(err, step())
		}
		if err != nil {
			t.Fatal(err)
		}
		checkFinishes(t, d, "new")
		files := 0
		err = filepath.WalkDir(string(d), func(path string, e fs.DirEntry, err error) error {
			if content, _ := os.ReadFile(path); string(content) == "old" || strings.Contains(e.Name(), replacementDir) {
				t.Errorf("after a crash at step %d, %s remains", done, path)
			} else if !e.IsDir() {
				files++
			}
			return err
		})
		if err != nil || files != len(replacedFiles)+1 {
			t.Errorf("after a crash at step %d: %d files, want the new ones and encryption.key (%v)", done, files, err)
		}
	}
}

func TestLinkedRaftDirectoryIsNotReplaced(t *testing.T) {
	d, elsewhere := Dir(t.TempDir()), t.TempDir()
	if err := os.Symlink(elsewhere, d.Raft()); err != nil {
		t.Fatal(err)
	}
	_, err := d.DraftReplacement()
	if left, _ := os.ReadDir(elsewhere); !errors.Is(err, gallery.ErrNotAllowed) || len(left) > 0 {
		t.Errorf("got %v, and %v was left behind", err, left)
	}
}
