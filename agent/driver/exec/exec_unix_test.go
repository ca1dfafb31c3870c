//go:build unix

package exec

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"loggia/agent/driver"
)

func open(t *testing.T, script string) (d driver.Driver, dir string) {
	dir = t.TempDir()
	d, err := New(Config{Command: []string{"sh", "-c", script, "sh"}, Format: "vhd-dynamic"},
		driver.Env{Name: "os", Channel: "stable", Runner: driver.Runner{Dir: dir}})
	if err != nil {
		t.Fatal(err)
	}
	return d, dir
}

func TestContract(t *testing.T) {
	d, dir := open(t, `echo $1 $LOGGIA_NAME $LOGGIA_CHANNEL $LOGGIA_FORMAT $LOGGIA_ID $LOGGIA_VERSION \
		$LOGGIA_IMAGE $LOGGIA_FILE $LOGGIA_LUNS $LOGGIA_FILE_3 $LOGGIA_UEFI >>log; printf 'Absent\r\n'`)
	ctx := t.Context()
	r := driver.Release{Gallery: "g", Image: "i", Version: "1.0.0-abcd", UEFI: true, Disks: []driver.Disk{{LUN: -1, Path: "$(a)"}, {LUN: 3, Path: "b"}}}
	o, err := d.Plan(ctx, r)
	err = errors.Join(err, d.Install(ctx, o, r), d.Switch(ctx, &o, nil), d.Switch(ctx, nil, nil), d.Withdraw(ctx, o), d.Remove(ctx, o))
	log, _ := os.ReadFile(filepath.Join(dir, "log"))
	want := `install OBJECT g/i $(a) 3 b true
switch OBJECT
switch os stable vhd-dynamic
withdraw OBJECT
remove OBJECT
inspect OBJECT
`
	if err != nil || string(log) != strings.ReplaceAll(want, "OBJECT", "os stable vhd-dynamic os-1.0.0-abcd 1.0.0") {
		t.Errorf("got %v and\n%s", err, log)
	}
}

func TestFailedRemoval(t *testing.T) {
	for script, want := range map[string]string{
		"echo 2 VMs >&2; exit 75": "in use",
		"echo broken >&2; exit 1": "exit status 1: broken",
		"echo installed":          "still finds os-1",
		"true":                    "must be absent, partial or installed",
	} {
		d, _ := open(t, script)
		err := d.Remove(t.Context(), driver.Object{ID: "os-1"})
		if !strings.Contains(fmt.Sprint(err), want) || errors.Is(err, driver.ErrInUse) != (want == "in use") {
			t.Errorf("%s: got %v, want %q", script, err, want)
		}
	}
}
