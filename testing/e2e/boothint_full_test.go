//go:build full

package e2e

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestBootHint(t *testing.T) {
	t.Parallel()
	const name = "g/i/1.0.0"
	s, dir := startServers(t, []string{"a"}, nil), t.TempDir()
	s.ok(t, "publish", image(t, filepath.Join(dir, "disk"), 8, 1), name, "--data-disk", "0="+image(t, filepath.Join(dir, "data"), 8, 2))
	s.ok(t, "channel", "set", "g/i/stable", "1.0.0")
	sub, _, consumer := s.secondTenant(t)
	shared := read[struct{ UniqueID string }](t, s.user, "share", "add", "g", "--subscription-ids", sub.ID).UniqueID + "/Images/i/Versions/latest"
	serve := func(u user, args ...string) (*daemon, string) {
		return u.startNBD(t, append(args, "--cache", t.TempDir())...)
	}
	boot := func(uri string) { bashIn(t, dir, `qemu-io -r -f raw -c 'read 4M 1M' -c 'read 0 512k' "$1"`, uri) }
	wantHints := func(want int) {
		t.Helper()
		if out := s.ok(t, "version", "show", name); strings.Count(out, ", recorded ") != want {
			t.Errorf("want %d hints in:\n%s", want, out)
		}
	}
	wantNoPrefetch := func(args ...string) {
		t.Helper()
		d, _ := serve(s.user, append(args, "--fill")...)
		if d.awaitOutput(t, "fully cached"); strings.Contains(loadText(t, d.log), "hint") {
			t.Errorf("%v: %s", args, loadText(t, d.log))
		}
	}

	socket := filepath.Join(dir, "s")
	principal, reader := s.join(t, "reader")
	s.ok(t, "acl", "role", "assign", "Reader", principal.ID, "--scope", read[struct{ ID string }](t, s.user, "gallery", "show", "g").ID)
	reader.fails(t, 4, []string{"--record", "versions/write"}, "nbd", name, "--socket", socket, "--record")
	consumer.fails(t, 2, []string{"only its publisher"}, "nbd", shared, "--ephemeral", "--socket", socket, "--record")

	recorder, uri := serve(s.user, "g/i/stable", "--record")
	boot(uri)
	recorder.stop(t)
	wantHints(1)
	s.awaitText(t, "bootHints/write", "activity", "g", "-o", "json")
	wantNoPrefetch(name, "--no-prefetch")
	wantNoPrefetch(name, "--disk", "0")

	probed, uri := serve(s.user, name, "--record")
	bashIn(t, dir, `qemu-img create -f qcow2 -F raw -b "$1" overlay`, uri)
	probed.signal(t, syscall.SIGTERM)
	if code, out := probed.ended(t); code != 1 || !strings.Contains(out, "no hint was saved") {
		t.Errorf("a recording without a boot: exit code %d: %s", code, out)
	}

	recorder, uri = serve(s.user, name, "--disk", "0", "--record")
	boot(uri)
	recorder.stop(t)
	wantHints(2)

	host, uri := serve(consumer, shared, "--timeout", "5s")
	host.awaitOutput(t, "prefetched the boot hint")
	s.ok(t, "version", "delete-boot-hint", name, "--yes")
	wantHints(0)
	s.daemons["a"].stop(t)
	boot(uri) // from the cache alone
}
