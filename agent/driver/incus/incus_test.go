//go:build unix

package incus

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"loggia/agent/driver"
)

// These tests cover what a real daemon does not do on request. testing/system/hosts runs the driver against one.

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got the error %v, want %q", err, text)
	}
}

// fakeIncus replaces the command with the branches of a case statement on its arguments. Other commands print an empty list.
func fakeIncus(t *testing.T, branches string) {
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "incus"), []byte("#!/bin/sh\ncase \"$*\" in\n"+branches+"\n*) echo '[]' ;;\nesac\n"), 0o700))
	t.Setenv("PATH", dir)
}

func plan(t *testing.T, c Config, channel string) (driver.Driver, driver.Object, driver.Release) {
	disk := filepath.Join(t.TempDir(), "disk")
	must(t, os.WriteFile(disk, []byte("disk"), 0o600))
	r := driver.Release{Gallery: "g", Image: "debian", Version: "1.0.0", Disks: []driver.Disk{{LUN: -1, Path: disk}}}
	d, err := New(c, driver.Env{Name: "debian", Channel: channel, WorkDir: t.TempDir()})
	must(t, err)
	o, err := d.Plan(t.Context(), r)
	must(t, err)
	return d, o, r
}

func listed(o driver.Object) string {
	return `*/1.0/images\?*) echo '["/1.0/images/` + o.Data[fingerprintKey] + `?project=p"]' ;;`
}

func TestNewRefusesUnsafeNames(t *testing.T) {
	for _, name := range []string{"--debug", "a:b", "a&b=c", "a/b", "a b"} {
		_, err := New(Config{Remote: name}, driver.Env{Name: "debian", Channel: "stable"})
		wantError(t, err, "remote")
		_, err = New(Config{Project: name}, driver.Env{Name: "debian", Channel: "stable"})
		wantError(t, err, "project")
		_, err = New(Config{}, driver.Env{Name: name, Channel: "stable"})
		wantError(t, err, "name")
	}
}

func TestFollowedNamesShareNoImage(t *testing.T) {
	_, stable, _ := plan(t, Config{}, "stable")
	if _, again, _ := plan(t, Config{}, "stable"); again.ID != stable.ID {
		t.Errorf("a second plan has the ID %s instead of %s", again.ID, stable.ID)
	}
	if _, canary, _ := plan(t, Config{}, "canary"); canary.Data[fingerprintKey] == stable.Data[fingerprintKey] {
		t.Error("2 channels have one fingerprint")
	}
}

func TestObjectsStayInTheirProject(t *testing.T) {
	_, old, _ := plan(t, Config{Project: "old"}, "stable")
	d, planned, _ := plan(t, Config{}, "stable")
	fakeIncus(t, `*project=default*) echo '[]' ;; "image delete --project=old"*) echo deleting >&2; exit 1 ;;`+listed(old))
	if state, err := d.Inspect(t.Context(), planned); state != driver.Absent || err != nil || planned.ID == old.ID {
		t.Errorf("%s has the state %v (%v)", planned.ID, state, err)
	}
	wantError(t, d.Withdraw(t.Context(), old), "deleting")
	wantError(t, d.Remove(t.Context(), old), "deleting")
}

func TestChangesAreReadBack(t *testing.T) {
	d, o, r := plan(t, Config{}, "stable")
	fakeIncus(t, "")
	wantError(t, d.Install(t.Context(), o, r), "does not list the image")
	wantError(t, d.Switch(t.Context(), &o, []driver.Object{o}), "after the change")
	fakeIncus(t, listed(o))
	wantError(t, d.Withdraw(t.Context(), o), "still lists the image")
	wantError(t, d.Remove(t.Context(), o), "still lists the image")
}

func TestInstallAcceptsALateImport(t *testing.T) {
	d, o, r := plan(t, Config{}, "stable")
	const refuse = `"image import"*) echo Error: same fingerprint >&2; exit 1 ;;`
	fakeIncus(t, refuse+listed(o))
	must(t, d.Install(t.Context(), o, r))
	fakeIncus(t, refuse)
	wantError(t, d.Install(t.Context(), o, r), "same fingerprint")
}

func TestUnknownUsageKeepsTheImage(t *testing.T) {
	d, o, _ := plan(t, Config{}, "stable")
	for _, answer := range []string{"exit 1", "echo garbage"} {
		fakeIncus(t, listed(o)+"*/instances*) "+answer+" ;;")
		if err := d.Remove(t.Context(), o); !errors.Is(err, driver.ErrInUse) {
			t.Errorf("%s: got %v", answer, err)
		}
	}
}

func TestForeignAliasIsKept(t *testing.T) {
	d, o, _ := plan(t, Config{}, "stable")
	fakeIncus(t, `*--request*) exit 1 ;; */aliases*) echo '[{"name": "debian/stable", "target": "abc"}]' ;;`)
	must(t, d.Switch(t.Context(), nil, []driver.Object{o}))
	wantError(t, d.Switch(t.Context(), &o, []driver.Object{o}), "did not install")
}

func TestMetadataDescribesTheDefinition(t *testing.T) {
	for want, r := range map[string]driver.Release{
		"x86_64,rocky,bios,false,":                    {Image: "Rocky", OSType: "Linux", Architecture: "x64"},
		"aarch64,rocky,uefi,,":                        {Image: "rocky", OSType: "Linux", Architecture: "Arm64", UEFI: true},
		"x86_64,windows ws,uefi-secureboot,,required": {Image: "ws", OSType: "Windows", UEFI: true, SecureBoot: true, TPM: true},
	} {
		text, err := metadata(r, "a/b")
		must(t, err)
		var m struct {
			Architecture string
			Properties   map[string]string
		}
		must(t, json.Unmarshal(text, &m))
		p := m.Properties
		got := strings.Join([]string{m.Architecture, p["os"], p["loggia.firmware"], p["requirements.secureboot"], p["loggia.tpm"]}, ",")
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestFindIgnoresInheritedMarkers(t *testing.T) {
	d, _, _ := plan(t, Config{}, "stable")
	const properties = `"properties": {"loggia.alias": "debian/stable", "version": "1.0.0", "loggia.object": "own g/debian root"}`
	for _, target := range []string{"own", "copy"} {
		fakeIncus(t, `*/aliases*) echo '[{"name": "debian/stable", "target": "`+target+`"}]' ;;
			*) echo '[{"fingerprint": "own", `+properties+`}, {"fingerprint": "copy", `+properties+`}]' ;;`)
		found, err := d.(driver.Finder).Find(t.Context(), nil)
		if len(found) != 1 || found[0].ID != "local:default/own" || found[0].Image != "g/debian" || found[0].Roots[0] != "root" ||
			found[0].Current != (target == "own") || (err == nil) != (target == "own") {
			t.Errorf("the alias names %s: found %+v, %v", target, found, err)
		}
	}
}
