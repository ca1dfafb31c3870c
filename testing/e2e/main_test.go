package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"loggia/testing/harness/fakeqemu"
)

// loggia is the program under test, built once by TestMain.
var loggia string

func TestMain(m *testing.M) {
	fakeqemu.Main()
	code, err := run(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func run(m *testing.M) (int, error) {
	dir, err := os.MkdirTemp("", "loggia-e2e-")
	if err != nil {
		return 1, err
	}
	defer os.RemoveAll(dir)
	loggia = filepath.Join(dir, "loggia")
	args := slices.Clone(buildFlags)
	if counters := os.Getenv("LOGGIA_COVERDIR"); counters != "" { // set by make cover
		args = append(args, "-coverpkg", os.Getenv("LOGGIA_COVERPKG"))
		if err := os.Setenv("GOCOVERDIR", counters); err != nil {
			return 1, err
		}
	}
	if err := build("../../cmd/loggia", dir, args...); err != nil {
		return 1, fmt.Errorf("build the program under test: %w", err)
	}
	return m.Run(), nil
}

// build puts the program of a source directory into dir. It lets go run copy the program instead of starting it,
// because go run, unlike go build, keeps linked programs in the build cache and omits debug information.
func build(source, dir string, flags ...string) error {
	args := slices.Concat([]string{"run", "-C", source, "-exec", "cp -t '" + dir + "'"}, flags, []string{"."})
	if out, err := exec.Command("go", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%w\n%s", err, out)
	}
	return nil
}
