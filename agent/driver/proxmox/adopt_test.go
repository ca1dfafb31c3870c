//go:build unix

package proxmox

import (
	"reflect"
	"testing"

	"loggia/agent/driver"
	"loggia/testing/harness/fakepve"
)

// wantFound checks what Find returns. wantErr is part of its error, or "".
func (f *fixture) wantFound(known []driver.Object, wantErr string, want ...driver.Found) {
	f.Helper()
	found, err := f.Driver.(driver.Finder).Find(f.Context(), known)
	if wantErr == "" {
		f.must(err)
	} else {
		f.wantError(err, wantErr)
	}
	if !reflect.DeepEqual(found, want) {
		f.Fatalf("found %+v, want %+v", found, want)
	}
}

func TestFindAdoptsOwnTemplatesButNoClones(t *testing.T) {
	for _, storage := range []string{"ceph", "thin"} {
		f, ctx := newFixture(t, Config{Storage: storage}), t.Context()
		one, two := f.install(f.release("1.0.0")), f.install(f.release("2.0.0"))
		owned := []driver.Object{one, two}
		f.must(f.Switch(ctx, &two, owned))
		f.qm("clone", vmid(two), "100", "--name=debian-13-stable") // a VM is no rival
		f.qm("clone", vmid(one), "900000", "--name=debian-13-stable-1.0.0")
		f.qm("template", "900000")
		f.must(f.Withdraw(ctx, one))
		f.edit(func(s *fakepve.State) { s.Guests[vmid(one)].Node, s.Guests[vmid(one)].NoStats = "pve2", true })
		f.wantFound(owned[1:], "", driver.Found{Object: one})
		f.wantFound(owned[:1], "", driver.Found{Object: two, Current: true})

		f.qm("template", "100")
		before := f.state()
		f.wantFound(owned[1:], "template 100 on the node pve1 has the name", driver.Found{Object: one})
		f.wantError(f.Switch(ctx, &one, owned), "template 100 ")
		f.wantUnchanged(before)
		f.must(f.Switch(ctx, nil, owned))
		f.wantConfig(two, map[string]string{"name": "debian-13-stable-2.0.0"})
	}
}

func TestTemplateWithoutARecord(t *testing.T) {
	f := newFixture(t, Config{Storage: "tank"})
	o := f.install(f.release("1.0.0"))
	f.must(f.Switch(t.Context(), &o, []driver.Object{o}))
	f.qm("set", vmid(o), "--description=g/debian/1.0.0, managed by loggia agent") // as release 0.4.0 wrote it
	f.wantFound(nil, "cannot verify")
	f.wantFound([]driver.Object{o}, "")
	f.wantFound(nil, "", driver.Found{Object: o, Current: true})
}

func TestNamesThatShareALabel(t *testing.T) {
	f := newFixture(t, Config{Storage: "tank"})
	one := f.install(f.release("1.0.0"))
	f.must(f.Switch(t.Context(), &one, []driver.Object{one}))
	f.configure(Config{Storage: "thin"}, "debian.13")
	two := f.install(f.release("2.0.0"))
	f.wantError(f.Switch(t.Context(), &two, []driver.Object{two}), "another entry or agent")
	f.wantConfig(two, map[string]string{"name": "debian-13-stable-2.0.0"})
}

func TestEachNodeHasItsOwnTemplatesOnLocalStorage(t *testing.T) {
	f, ctx := newFixture(t, Config{Storage: "tank"}), t.Context()
	f.qm("create", "900000", "--name=debian-13-stable", "--tags=debian-13-stable", "--scsi0=tank:1")
	f.qm("template", "900000")
	f.edit(func(s *fakepve.State) { s.Guests["900000"].Node = "pve2" })
	o := f.install(f.release("1.0.0"))
	owned := []driver.Object{o}
	f.wantFound(owned, "")
	f.fail("pvesh get /nodes/pve2", fakepve.Unreachable)
	f.wantFound(owned, "")
	f.must(f.Switch(ctx, &o, owned))

	f.fail("", "")
	f.configure(Config{Storage: "ceph"}, "debian-13")
	shared := f.install(f.release("2.0.0"))
	f.wantError(f.Switch(ctx, &shared, append(owned, shared)), "template 900000 on the node pve2")
}
