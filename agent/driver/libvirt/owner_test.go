//go:build unix

package libvirt

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"loggia/agent/driver"
	"loggia/internal/hostfs"
)

const qemuCapabilities = `<capabilities><host><secmodel><model>none</model></secmodel>` +
	`<secmodel><model>dac</model><baselabel type="kvm">+64055:+64056</baselabel></secmodel></host></capabilities>`

func TestQEMUUser(t *testing.T) {
	for text, want := range map[string]int{
		qemuCapabilities: 64055,
		`<capabilities><host><secmodel><model>dac</model></secmodel></host></capabilities>`: 0,
		"<": 0,
	} {
		if uid, found := qemuUser([]byte(text)); uid != want || found != (want != 0) {
			t.Errorf("%s: got %d, %v", text, uid, found)
		}
	}
}

// Only root can give a file away, so another user's volumes all stay its own.
func TestOnlyPrivateVolumesOfEncryptedVersionsGoToQEMU(t *testing.T) {
	for _, c := range []struct {
		encrypted bool
		mode      fs.FileMode
		toQEMU    bool
	}{{true, 0o600, true}, {true, 0o640, false}, {false, 0o600, false}} {
		d := newDriver(t)
		fakeCommands(t, `*pool-dumpxml*) echo '<pool type="dir"><target><path>`+d.Path+`</path></target></pool>' ;;
			*vol-list*) printf '%s\n' `+d.Path+`/* ;;
			*capabilities*) echo '`+qemuCapabilities+`' ;;`)
		download := filepath.Join(d.Staging().Dir, ".download")
		must(t, os.MkdirAll(d.Staging().Dir, 0o700))
		must(t, os.WriteFile(download, []byte("disk"), c.mode))
		must(t, os.Chmod(download, c.mode))
		r := driver.Release{Version: "1.0.0", Published: time.Unix(1e9, 0), Encrypted: c.encrypted,
			Disks: []driver.Disk{{LUN: -1, Size: 4, Path: download}}}

		o, err := d.Plan(t.Context(), r)
		must(t, err)
		must(t, d.Install(t.Context(), o, r))

		want := os.Geteuid()
		if c.toQEMU && want == 0 {
			want = 64055
		}
		info, err := os.Stat(o.Files[0])
		must(t, err)
		if hostfs.Owner(info) != want || info.Mode() != c.mode {
			t.Errorf("%+v: the volume has the owner %d and the mode %v", c, hostfs.Owner(info), info.Mode())
		}
	}
}
