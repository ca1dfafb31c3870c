package glance

import (
	"reflect"
	"strings"
	"testing"

	"loggia/agent/driver"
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
		if got := strings.Join(d.(*images).createArgs(driver.Object{}, driver.Release{}, disk), " "); !strings.HasPrefix(got, want) {
			t.Errorf("%+v: got %q, want %q", disk, got, want)
		}
	}
}

func TestOnlyAnImagesOwnMarkersCount(t *testing.T) {
	const id, other = "11111111-1111-4111-8111-111111111111", "22222222-2222-4222-8222-222222222222"
	want := driver.Object{ID: id, Version: "1.0.0", Image: "g/debian", Roots: []string{"aa", "bb"},
		Data: map[string]string{"name": "debian-stable", "lun3": other}}
	i := image{ID: id, Name: "debian-stable", Properties: map[string]any{"loggia_image": "g/debian", "loggia_version": "1.0.0",
		"owner_specified.openstack.object": "images/" + partialName(id)}}
	wantOnlyOwn := func(want driver.Object) {
		t.Helper()
		if got, ok := i.object(); !ok || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v (%v), want %+v", got, ok, want)
		}
		snapshot := image{ID: other, Name: i.Name, Properties: i.Properties}
		if got, ok := snapshot.object(); ok {
			t.Errorf("took a snapshot for %+v", got)
		}
	}
	wantOnlyOwn(driver.Object{ID: id, Version: "1.0.0", Image: "g/debian", Data: map[string]string{"name": "debian-stable"}}) // of 0.4.0
	for key, value := range diskProperties(want, driver.Release{Disks: []driver.Disk{{LUN: -1}, {LUN: 3}}}) {
		i.Properties[key] = value
	}
	wantOnlyOwn(want)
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
