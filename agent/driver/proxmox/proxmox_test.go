//go:build unix

package proxmox

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"loggia/agent/driver"
	"loggia/testing/harness/fakepve"
)

func TestMain(m *testing.M) {
	fakepve.Main()
	os.Exit(m.Run())
}

type fixture struct {
	*testing.T
	driver.Driver
	node *fakepve.Node
}

func newFixture(t *testing.T, c Config) *fixture {
	f := &fixture{T: t, node: fakepve.New(t)}
	t.Setenv("PATH", f.node.Dir) // never the real programs
	f.configure(c, "Debian_13")
	return f
}

func (f *fixture) configure(c Config, name string) {
	d, err := New(c, driver.Env{Name: name, Channel: "stable", Runner: driver.Runner{Env: f.node.Env()}})
	f.must(err)
	d.(*templates).poll = 0
	f.Driver = d
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) wantError(err error, text string) {
	f.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		f.Fatalf("got the error %v, want %q", err, text)
	}
}

func (f *fixture) release(version string, luns ...int) driver.Release {
	r := driver.Release{Gallery: "g", Image: "debian", Version: version, OSType: "Linux", Architecture: "x64"}
	for i, lun := range append([]int{-1}, luns...) {
		path := filepath.Join(f.TempDir(), "-a disk.qcow2")
		f.must(os.WriteFile(path, []byte{byte(i)}, 0o600))
		r.Disks = append(r.Disks, driver.Disk{LUN: lun, Path: path})
	}
	return r
}

func (f *fixture) plan(r driver.Release) driver.Object {
	o, err := f.Plan(f.Context(), r)
	f.must(err)
	o.Image, o.Roots = "g/debian", []string{strings.Repeat("a", 64)}
	return o
}

func (f *fixture) install(r driver.Release) driver.Object {
	f.Helper()
	o := f.plan(r)
	f.must(f.Install(f.Context(), o, r))
	return o
}

func vmid(o driver.Object) string { return strings.Split(o.ID, "/")[0] }

func (f *fixture) state() *fakepve.State { return f.node.State(f.T) }

func (f *fixture) edit(edit func(*fakepve.State)) { f.node.Edit(f.T, edit) }

func (f *fixture) qm(args ...string) { f.Helper(); f.must(f.node.QM(f.T, args...)) }

// fail replaces the fault. An empty one ends it.
func (f *fixture) fail(command string, fault fakepve.Fault) {
	f.edit(func(s *fakepve.State) { s.Faults = map[string]fakepve.Fault{command: fault} })
}

func (f *fixture) wantState(o driver.Object, want driver.State) {
	f.Helper()
	if got, err := f.Inspect(f.Context(), o); got != want || err != nil {
		f.Fatalf("the state is %d (%v), want %d", got, err, want)
	}
}

func (f *fixture) wantConfig(o driver.Object, want map[string]string) {
	f.Helper()
	config := f.state().Guests[vmid(o)].Config
	for key, value := range want {
		if value = strings.ReplaceAll(value, "ID", vmid(o)); config[key] != value {
			f.Errorf("%s is %q, want %q", key, config[key], value)
		}
	}
}

func (f *fixture) wantUnchanged(before *fakepve.State) {
	f.Helper()
	if after := f.state(); !reflect.DeepEqual(before.Guests, after.Guests) || !maps.Equal(before.Volumes, after.Volumes) {
		f.Fatalf("the node has the guests %v and the volumes %v after %q", after.Guests, after.Volumes, after.Changes)
	}
}

func TestNewValidates(t *testing.T) {
	for want, c := range map[string]Config{
		`storage ""`:         {},
		`storage "a:0,x=y"`:  {Storage: "a:0,x=y"},
		"min_vmid 99 ":       {Storage: "tank", MinVMID: 99},
		"max_vmid 9000:":     {Storage: "tank", MaxVMID: 9000},
		`option "start"`:     {Storage: "tank", Options: map[string]string{"start": "1"}},
		`option "smbios1"`:   {Storage: "tank", Options: map[string]string{"smbios1": "uuid=1"}},
		`bus "ide"`:          {Storage: "tank", Bus: "ide"},
		`disk option "file"`: {Storage: "tank", DiskOptions: map[string]string{"file": "x"}},
		`value "on,file=x"`:  {Storage: "tank", DiskOptions: map[string]string{"discard": "on,file=x"}},
		"control characters": {Storage: "tank", Options: map[string]string{"ciuser": "a\nb"}},
	} {
		if _, err := New(c, driver.Env{Name: "debian", Channel: "stable"}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v, want %q", c, err, want)
		}
	}
}

func TestSettingsComeFromTheRelease(t *testing.T) {
	f := newFixture(t, Config{Storage: "tank", Options: map[string]string{"ciuser": "--force", "net0": "", "memory": "512"}})
	f.wantConfig(f.install(f.release("1.0.0")), map[string]string{"name": "debian-13-stable-1.0.0", "template": "1", "tags": "",
		"ostype": "l26", "bios": "", "efidisk0": "", "tpmstate0": "", "ciuser": "--force", "net0": "", "memory": "512",
		"scsi0": "tank:base-ID-disk-0", "scsi1": "", "scsi30": "tank:vm-ID-cloudinit,media=cdrom", "boot": "order=scsi0"})

	r := f.release("2.0.0", 3, 63)
	r.OSType, r.UEFI, r.SecureBoot, r.TPM = "Windows", true, true, true
	o := f.install(r)
	f.wantConfig(o, map[string]string{"ostype": "win11", "bios": "ovmf", "machine": "q35",
		"efidisk0": "tank:base-ID-disk-0,efitype=4m,pre-enrolled-keys=1", "tpmstate0": "tank:base-ID-disk-4,version=v2.0"})
	s := f.state()
	for i, drive := range []string{"scsi0", "scsi1", "scsi2"} {
		if data, err := os.ReadFile(s.Volumes[s.Guests[vmid(o)].Volume(drive)].File); err != nil || int(data[0]) != i {
			t.Errorf("%s holds %v (%v)", drive, data, err)
		}
	}

	r = f.release("3.0.0-1a2b3c4d")
	r.Architecture, r.UEFI = "Arm64", true
	f.wantConfig(f.install(r), map[string]string{"arch": "aarch64", "bios": "ovmf", "machine": "", "cpu": "",
		"efidisk0": "tank:base-ID-disk-0,efitype=4m,pre-enrolled-keys=0"})
}

func TestDefaultsGiveAWorkingClone(t *testing.T) {
	type values = map[string]string
	modern := values{"ipconfig0": "ip=dhcp", "cpu": "x86-64-v2-AES", "ciupgrade": "0"}
	own := values{"cpu": "host", "ciupgrade": "", "ipconfig0": ""}
	for name, c := range map[string]struct {
		release       string
		options, want values
	}{
		"9":          {"9.2", nil, modern},
		"10":         {"10.0", nil, modern},
		"7":          {"7.4", nil, values{"ipconfig0": "ip=dhcp", "cpu": "", "ciupgrade": ""}},
		"unknown":    {"", nil, modern},
		"overridden": {"8.0", own, own},
		"two NICs":   {"9.2", values{"net1": "virtio,bridge=b"}, values{"ipconfig0": "ip=dhcp", "ipconfig1": ""}},
		"other NIC":  {"9.2", values{"net0": "", "net1": "virtio,bridge=b"}, values{"ipconfig0": "", "ipconfig1": "ip=dhcp"}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, Config{Storage: "tank", Options: c.options})
			f.edit(func(s *fakepve.State) { s.Release = c.release })
			f.wantConfig(f.install(f.release("1.0.0")), c.want)
		})
	}

	// A wrong guess is refused, and leaves nothing.
	f := newFixture(t, Config{Storage: "tank"})
	f.edit(func(s *fakepve.State) { s.Release, s.Faults["pvesh get /version"] = "7.4", fakepve.Unreachable })
	before, r := f.state(), f.release("1.0.0")
	f.wantError(f.Install(t.Context(), f.plan(r), r), "verification failed")
	f.wantUnchanged(before)
}

func TestBusAndDiskOptions(t *testing.T) {
	f := newFixture(t, Config{Storage: "tank", Bus: "sata", DiskOptions: map[string]string{"ssd": "1", "discard": "on"}})
	f.wantConfig(f.install(f.release("1.0.0", 0)), map[string]string{"boot": "order=sata0", "scsi0": "",
		"sata0": "tank:base-ID-disk-0,discard=on,ssd=1", "sata1": "tank:base-ID-disk-1,discard=on,ssd=1",
		"sata5": "tank:vm-ID-cloudinit,media=cdrom"})
	r := f.release("2.0.0", 0, 1, 2, 3, 4)
	f.wantError(f.Install(t.Context(), f.plan(r), r), "at most 5")
}

func TestMigratedTemplate(t *testing.T) {
	for _, storage := range []string{"ceph", "tank"} {
		f, ctx := newFixture(t, Config{Storage: storage}), t.Context()
		empty, one, two := f.state(), f.install(f.release("1.0.0")), f.install(f.release("2.0.0"))
		owned := []driver.Object{one, two}
		f.must(f.Switch(ctx, &one, owned))
		f.edit(func(s *fakepve.State) { s.Guests[vmid(one)].Node = "pve2" })
		f.wantState(one, driver.Installed)
		f.must(errors.Join(f.Switch(ctx, &two, owned), f.Withdraw(ctx, one)))
		f.wantConfig(one, map[string]string{"name": "debian-13-stable-1.0.0", "tags": "", "lock": "rollback"})
		f.must(f.Switch(ctx, &one, owned))
		f.wantConfig(one, map[string]string{"name": "debian-13-stable", "lock": ""})
		f.must(errors.Join(f.Switch(ctx, nil, owned), f.Withdraw(ctx, one)))

		f.fail("pvesh delete", fakepve.Ignored)
		f.wantError(f.Remove(ctx, one), "task log of the node pve2")
		f.fail("", "")
		f.must(errors.Join(f.Remove(ctx, one), f.Remove(ctx, two)))
		f.wantUnchanged(empty)
	}
}

func TestMissingDiskDestroysNothing(t *testing.T) {
	f := newFixture(t, Config{Storage: "local"})
	o := f.install(f.release("1.0.0"))
	hide := func(listings int, unreadable bool) {
		f.edit(func(s *fakepve.State) {
			s.Volumes[s.Guests[vmid(o)].Volume("scsi0")] = fakepve.Volume{VMID: vmid(o), Unlisted: listings, Unreadable: unreadable}
		})
	}
	hide(100, false)
	f.wantState(o, driver.Installed)
	hide(2, true) // the first listing and the first direct read fail
	f.wantState(o, driver.Installed)

	hide(100, true)
	f.wantState(o, driver.Partial)
	changes, err := len(f.state().Changes), f.Remove(t.Context(), o)
	if f.wantError(err, "cannot be read"); !errors.Is(err, driver.ErrInUse) || len(f.state().Changes) != changes {
		t.Errorf("got %v after %q", err, f.state().Changes[changes:])
	}
	hide(0, false)
	f.wantError(f.Remove(t.Context(), o), "can be read again")
	f.wantState(o, driver.Installed)
}

func TestInstallRefusesWhatQMCannotExpress(t *testing.T) {
	f := newFixture(t, Config{Storage: "tank"})
	before, r := f.state(), f.release("1.0.0", make([]int, 30)...)
	f.wantError(f.Install(t.Context(), f.plan(r), r), "31 disks")
	r.Disks = []driver.Disk{{LUN: -1, Path: "/state,backup=0/disk"}}
	f.wantError(f.Install(t.Context(), f.plan(r), r), "without commas")
	f.wantUnchanged(before)
}

func TestSwitchAndWithdraw(t *testing.T) {
	f, ctx := newFixture(t, Config{Storage: "thick"}), t.Context() // thick LVM has no base volumes
	one, two := f.install(f.release("1.0.0")), f.install(f.release("2.0.0"))
	owned := []driver.Object{one, two}
	f.qm("set", vmid(one), "--tags=audited")
	f.must(f.Switch(ctx, &one, owned))
	f.wantConfig(one, map[string]string{"name": "debian-13-stable", "tags": "audited;debian-13-stable"})

	// The old template stays current while the new one cannot be changed.
	f.qm("set", vmid(two), "--lock=backup")
	before := f.state()
	f.wantError(f.Switch(ctx, &two, owned), "locked (backup)")
	f.wantError(f.Withdraw(ctx, two), "locked (backup)")
	f.wantUnchanged(before)
	f.qm("unlock", vmid(two))

	// A failure between the 2 writes leaves no duplicate.
	f.fail("qm set "+vmid(two), fakepve.Ignored)
	f.wantError(f.Switch(ctx, &two, owned), "did not change")
	f.wantError(f.Withdraw(ctx, two), "did not lock")
	f.wantConfig(one, map[string]string{"name": "debian-13-stable-1.0.0", "tags": "audited"})
	f.fail("", "")
	f.must(f.Switch(ctx, &two, owned))

	f.must(f.Withdraw(ctx, two)) // the agent withdraws even if a switch has failed
	f.must(f.Switch(ctx, nil, owned))
	f.must(f.Withdraw(ctx, two))
	f.wantConfig(two, map[string]string{"name": "debian-13-stable-2.0.0", "tags": ""})
	f.wantError(f.node.QM(t, "clone", vmid(two), "100"), "locked")
	f.must(f.Switch(ctx, &two, owned))
	f.qm("clone", vmid(two), "100")

	changes := len(f.state().Changes)
	if f.must(f.Switch(ctx, &two, owned)); len(f.state().Changes) != changes {
		t.Errorf("a repeated switch ran %q", f.state().Changes[changes:])
	}
}

func TestObjectsKeepTheirPlannedSettings(t *testing.T) {
	f := newFixture(t, Config{Storage: "tank"})
	one := f.install(f.release("1.0.0"))
	f.must(f.Switch(t.Context(), &one, []driver.Object{one}))
	f.configure(Config{Storage: "thin"}, "trixie")
	two := f.install(f.release("2.0.0"))
	f.must(f.Switch(t.Context(), &two, []driver.Object{one, two}))
	f.wantConfig(one, map[string]string{"name": "debian-13-stable-1.0.0", "tags": ""})
	f.wantConfig(two, map[string]string{"name": "trixie-stable", "scsi0": "thin:base-ID-disk-0"})
	f.wantState(one, driver.Installed)
}

func TestInterruptedInstallIsRemovedCompletely(t *testing.T) {
	for _, c := range []struct {
		command string
		fault   fakepve.Fault
		err     string
	}{
		{"qm create", fakepve.Detached, "killed"},
		{"qm set", fakepve.Halfway, "killed"},
		{"qm set", fakepve.Ignored, "did not convert"},
		{"qm template", fakepve.Detached, "killed"},
		{"qm template", fakepve.Halfway, "did not convert"},
		{"qm template", fakepve.Ignored, "did not convert"},
	} {
		t.Run(c.command+" "+string(c.fault), func(t *testing.T) {
			f := newFixture(t, Config{Storage: "local", MinVMID: 100, MaxVMID: 100})
			f.edit(func(s *fakepve.State) {
				s.WorkerPolls = 2
				s.Volumes["tank:vm-100-disk-7"] = fakepve.Volume{VMID: "100"} // a former guest's, on another storage
			})
			before, r := f.state(), f.release("1.0.0", 0)
			o := f.plan(r)
			f.fail(c.command, c.fault)
			f.wantError(f.Install(t.Context(), o, r), c.err)
			f.fail("", "")
			f.wantState(o, driver.Partial)
			f.wantError(f.Switch(t.Context(), &o, []driver.Object{o}), "incomplete")
			f.must(f.Remove(t.Context(), o))
			f.wantUnchanged(before)
		})
	}
}

func TestHungWorkerIsAnError(t *testing.T) {
	f := newFixture(t, Config{Storage: "tank"})
	r := f.release("1.0.0")
	o := f.plan(r)
	f.edit(func(s *fakepve.State) { s.WorkerPolls, s.Faults["qm create"] = 1000, fakepve.Detached })
	f.wantError(f.Install(t.Context(), o, r), "killed")
	f.wantError(f.Remove(t.Context(), o), "qmcreate is still running")

	// After a power loss, nothing shows who reserved the VMID.
	f.edit(func(s *fakepve.State) { s.Worker = nil })
	before := f.state()
	f.wantState(o, driver.Absent)
	f.must(f.Remove(t.Context(), o))
	f.wantUnchanged(before)
}

func TestBusyVolumeOfAnInterruptedImport(t *testing.T) {
	f := newFixture(t, Config{Storage: "thin", MinVMID: 100, MaxVMID: 100})
	r := f.release("1.0.0")
	o := f.plan(r)
	f.fail("qm set", fakepve.Halfway)
	f.wantError(f.Install(t.Context(), o, r), "killed")
	f.edit(func(s *fakepve.State) { s.Volumes["thin:vm-100-disk-0"] = fakepve.Volume{VMID: "100", Busy: true} })
	f.wantError(f.Remove(t.Context(), o), "could not free")
	f.wantState(o, driver.Partial)
}

func TestRemove(t *testing.T) {
	for _, storage := range []string{"local", "tank"} {
		f, ctx := newFixture(t, Config{Storage: storage}), t.Context()
		empty, o := f.state(), f.install(f.release("1.0.0"))
		wantKept := func(reason string) {
			t.Helper()
			before, err := f.state(), f.Remove(ctx, o)
			if f.wantError(err, reason); !errors.Is(err, driver.ErrInUse) {
				t.Errorf("%v is not ErrInUse", err)
			}
			f.wantUnchanged(before)
		}
		f.qm("set", vmid(o), "--protection=1")
		wantKept("protected")
		f.qm("set", vmid(o), "--protection=0", "--lock=backup")
		wantKept("locked (backup)")
		f.qm("unlock", vmid(o))
		f.qm("clone", vmid(o), "100")
		f.must(f.Withdraw(ctx, o))
		wantKept("VM 100 is a linked clone")
		f.edit(func(s *fakepve.State) {
			s.Volumes[s.Guests["100"].Volume("scsi0")] = fakepve.Volume{VMID: "100", Unlisted: 1}
		})
		f.wantError(f.Remove(ctx, o), "in use: qm destroy")
		f.wantConfig(o, map[string]string{"name": "debian-13-stable-1.0.0", "lock": "rollback"})
		f.qm("destroy", "100")

		f.fail("qm destroy", fakepve.Ignored)
		f.wantError(f.Remove(ctx, o), "left the template")
		f.fail("qm destroy", fakepve.Halfway)
		f.wantError(f.Remove(ctx, o), "killed")
		f.wantState(o, driver.Partial)
		f.fail("", "")
		f.must(f.Remove(ctx, o))
		f.must(f.Remove(ctx, o))
		f.wantUnchanged(empty)
	}
}

func TestTemplateWithAJobStaysUsableAndCanBeWithdrawn(t *testing.T) {
	for refusal, addJob := range map[string]func(*fakepve.Guest){
		"replication job": func(g *fakepve.Guest) { g.Replicated = true },
		"HA resources":    func(g *fakepve.Guest) { g.HA = true },
	} {
		f, ctx := newFixture(t, Config{Storage: "tank"}), t.Context()
		o := f.install(f.release("1.0.0"))
		f.edit(func(s *fakepve.State) { addJob(s.Guests[vmid(o)]) })
		err := f.Remove(ctx, o)
		if f.wantError(err, refusal); !errors.Is(err, driver.ErrInUse) {
			t.Errorf("%v is not ErrInUse", err)
		}
		f.wantState(o, driver.Installed)
		f.must(f.Withdraw(ctx, o))
		f.wantConfig(o, map[string]string{"name": "debian-13-stable-1.0.0", "lock": "rollback"})
	}
}

func TestRemoveReportsADiskThatStays(t *testing.T) {
	f := newFixture(t, Config{Storage: "thin", MinVMID: 100, MaxVMID: 100})
	o := f.install(f.release("1.0.0"))
	f.edit(func(s *fakepve.State) { s.Volumes["thin:base-100-disk-0"] = fakepve.Volume{VMID: "100", Busy: true} })
	f.wantError(f.Remove(t.Context(), o), "left thin:base-100-disk-0")
	f.wantState(o, driver.Absent)
}

func TestReusedVMIDIsLeftAlone(t *testing.T) {
	f, ctx := newFixture(t, Config{Storage: "thin"}), t.Context()
	r := f.release("1.0.0")
	o := f.install(r)
	f.must(f.Switch(ctx, &o, []driver.Object{o}))
	// A clone takes the template's place, with its name, tags and description.
	f.qm("clone", vmid(o), "100")
	f.qm("destroy", vmid(o))
	f.qm("clone", "100", vmid(o), "--name=debian-13-stable")
	f.qm("template", vmid(o))
	for _, kind := range []string{"qemu", "lxc"} {
		f.edit(func(s *fakepve.State) { s.Guests[vmid(o)].Type = kind })
		before := f.state()
		f.wantState(o, driver.Absent)
		f.wantError(f.Install(ctx, o, r), "already exists")
		f.wantError(f.Switch(ctx, &o, []driver.Object{o}), "missing")
		f.must(errors.Join(f.Switch(ctx, nil, []driver.Object{o}), f.Withdraw(ctx, o), f.Remove(ctx, o)))
		f.wantUnchanged(before)
	}
}

func TestPlanSkipsTakenVMIDs(t *testing.T) {
	f := newFixture(t, Config{Storage: "tank", MinVMID: 100, MaxVMID: 102})
	f.edit(func(s *fakepve.State) {
		s.Guests["100"] = &fakepve.Guest{Node: "pve2", Type: "lxc"}
		s.Volumes["tank:vm-102-disk-0"] = fakepve.Volume{VMID: "102"}
	})
	if o := f.install(f.release("1.0.0")); vmid(o) != "101" {
		t.Errorf("planned %s", o.ID)
	}
	_, err := f.Plan(t.Context(), f.release("2.0.0"))
	f.wantError(err, "no VMID from 100 to 102 is free")
}

func TestFailedLookupIsNotAbsent(t *testing.T) {
	f, ctx := newFixture(t, Config{Storage: "tank"}), t.Context()
	o := f.install(f.release("1.0.0"))
	before := f.state()
	for _, path := range []string{"/cluster", "/nodes/pve1", "/nodes/localhost/tasks", "/nodes/pve1/storage"} {
		for _, fault := range []fakepve.Fault{fakepve.Unreachable, fakepve.Null, fakepve.Ignored} {
			f.fail("pvesh get "+path, fault)
			_, err := f.Inspect(ctx, o)
			f.wantError(err, "pvesh get "+path)
		}
		f.wantError(f.Remove(ctx, o), "pvesh get "+path)
	}
	f.wantUnchanged(before)
}
