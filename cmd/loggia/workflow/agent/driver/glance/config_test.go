package glance

import (
	"strings"
	"testing"

	"loggia/cmd/loggia/workflow/agent/driver"
)

// The tests that need Glance and its client are in testing/system/hosts.

func TestNewValidates(t *testing.T) {
	property := func(key, value string) Config { return Config{Properties: map[string]string{key: value}} }
	for want, c := range map[string]Config{
		`format "vhd"`:                    {Format: "vhd"},
		`visibility "force"`:              {Visibility: "force"},
		`servers "mine"`:                  {Servers: "mine"},
		`cloud "a\nb"`:                    {Cloud: "a\nb"},
		`property "filename"`:             property("filename", "x"),
		`property "os_a=b"`:               property("os_a=b", "x"),
		"property os_hidden: ":            property("os_hidden", "false"),
		"property os_distro: ":            property("os_distro", "a\x00"),
		"property loggia_id: ":            property("loggia_id", "x"),
		"property min_disk: is a setting": property("min_disk", "8"),
		`tag ""`:                          {Tags: []string{""}},
		"min_disk -1 ":                    {MinDisk: -1},
		"property os_secure_bo":           property("os_secure_boot", "disabled"),
	} {
		if _, err := New(c, driver.Env{Name: "debian", Channel: "stable"}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v, want %q", c, err, want)
		}
	}
	for _, name := range []string{"--all", "in:a,b", strings.Repeat("a", 200)} {
		if _, err := New(Config{}, driver.Env{Name: name, Channel: "stable"}); err == nil {
			t.Errorf("accepted the name %q", name)
		}
	}
}

func TestCreateArgs(t *testing.T) {
	d, err := New(Config{MinDisk: 8, MinRAM: 512, Properties: map[string]string{"image_original_user": "debian", "a.b:c-d": "e"}},
		driver.Env{Name: "debian", Channel: "stable"})
	if err != nil {
		t.Fatal(err)
	}
	for disk, want := range map[driver.Disk]string{
		{LUN: -1, Size: 1 << 30}:    "--min-disk=8 --min-ram=512 --property=a.b:c-d=e ",
		{LUN: -1, Size: 10<<30 + 1}: "--min-disk=11 ",
		{LUN: 0, Size: 2 << 30}:     "--min-disk=2 --min-ram=0 --property=loggia_",
	} {
		if got := strings.Join(d.(*images).createArgs(driver.Release{}, disk), " "); !strings.HasPrefix(got, want) {
			t.Errorf("%+v: got %q, want %q", disk, got, want)
		}
	}
}

func TestIDFromTheJournalIsNeverAnOption(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	d, err := New(Config{}, driver.Env{Name: "debian", Channel: "stable"})
	if err != nil {
		t.Fatal(err)
	}
	if err := d.Remove(t.Context(), driver.Object{ID: "--help"}); err == nil || !strings.Contains(err.Error(), "not the ID") {
		t.Errorf("got %v", err)
	}
}
