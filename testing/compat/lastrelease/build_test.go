//go:build compare

package lastrelease

import (
	"bytes"
	"flag"
	"os"
	"os/exec"
	"testing"
)

var (
	current       = flag.String("loggia", "", "the binary of this build")
	released      = flag.String("released", "", "the binary of the last release")
	releaseSource = flag.String("source", "", "the source of the last release")
)

const repository = "../../.."

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, file string) string {
	t.Helper()
	content, err := os.ReadFile(file)
	check(t, err)
	return string(content)
}

// output runs a command that must succeed.
func output(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %v: %v\n%s", cmd.Path, cmd.Args[1:], err, &stderr)
	}
	return string(out)
}
