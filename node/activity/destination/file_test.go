package destination

import (
	"os"
	"path/filepath"
	"testing"
)

func TestAppendAfterATornLine(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	for _, text := range []string{"{}\n", `{"to`, "{}\n"} {
		if err := appendLines(path, []byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); string(got) != "{}\n{\"to\n{}\n" {
		t.Errorf("got %q, %v", got, err)
	}
}
