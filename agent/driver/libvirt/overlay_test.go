//go:build unix

package libvirt

import (
	"os"
	"path/filepath"
	"testing"
)

func TestAnOverlayInAPoolKeepsItsBackingFile(t *testing.T) {
	d := newDriver(t)
	base, overlay := filepath.Join(d.Path, "base"), filepath.Join(d.Path, "overlay")
	must(t, os.WriteFile(base, nil, 0o600))
	// A qcow2 header of version 3, with a backing file name of 4 bytes at offset 20.
	must(t, os.WriteFile(overlay, []byte("QFI\xfb\x00\x00\x00\x03\x00\x00\x00\x00\x00\x00\x00\x14\x00\x00\x00\x04base"), 0o600))
	fakeCommands(t, `*pool-list*) echo id ;;
*pool-dumpxml*) echo '<pool type="dir"><name>vms</name><target><path>`+d.Path+`</path></target></pool>' ;;`)
	wantError(t, d.checkUnused(t.Context(), []string{base}), `in use by the volume "overlay" of the pool "vms"`)
	must(t, os.Remove(overlay))
	must(t, d.checkUnused(t.Context(), []string{base}))
}
