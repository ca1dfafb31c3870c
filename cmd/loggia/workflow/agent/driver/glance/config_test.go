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
		`format "vhd"`:          {Format: "vhd"},
		`visibility "force"`:    {Visibility: "force"},
		`servers "mine"`:        {Servers: "mine"},
		`cloud "a\nb"`:          {Cloud: "a\nb"},
		`property "filename"`:   property("filename", "x"),
		`property "os_a=b"`:     property("os_a=b", "x"),
		"property os_hidden: ":  property("os_hidden", "false"),
		"property os_distro: ":  property("os_distro", "a\x00"),
		"property os_secure_bo": property("os_secure_boot", "disabled"),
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
