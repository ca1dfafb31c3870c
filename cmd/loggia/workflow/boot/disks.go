package boot

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"loggia/diskformat"
	"loggia/internal/nbd"
)

// LocalDisk serves guest bytes that need no network. It implements nbd.Export.
type LocalDisk struct{ diskformat.Source }

func (d LocalDisk) Read(_ context.Context, p []byte, off int64) error {
	if n, err := d.ReadAt(p, off); n < len(p) {
		return err
	}
	return nil
}

func (d LocalDisk) ReadCached(p []byte, off int64) bool {
	n, _ := d.ReadAt(p, off)
	return n == len(p)
}

func (LocalDisk) BlockStatus(_ context.Context, _, limit int64) (int64, bool, error) {
	return limit, false, nil
}

// watchedDisk counts the pending reads of a disk, and aborts the run of QEMU if a read fails. That keeps a slow or
// failing disk from being blamed on the guest.
type watchedDisk struct {
	nbd.Export
	vm *vm
}

func (d watchedDisk) Read(ctx context.Context, p []byte, off int64) error {
	d.vm.pendingReads.Add(1)
	defer d.vm.pendingReads.Add(-1)
	err := d.Export.Read(ctx, p, off)
	if err != nil && ctx.Err() == nil {
		d.vm.abort(fmt.Errorf("read a disk at byte %d: %w", off, err))
	}
	return err
}

const (
	seedMarker = "loggia: cloud-init has ended"
	metaData   = "instance-id: loggia-boot-test\nlocal-hostname: boot-test\n"

	// userData writes seedMarker and the outcome to the serial port, even if that is not the guest's console. It does
	// not contain the marker in one piece, so a guest that logs its user data does not pass.
	userData = `#cloud-config
runcmd:
  - |
    (until [ -e /run/cloud-init/result.json ]; do sleep 1; done
    grep -q '"errors": \[\]' /run/cloud-init/result.json && outcome=without || outcome=with
    for port in /dev/ttyS0 /dev/ttyAMA0; do
      [ -c $port ] && printf '\nloggia: cloud-init has %s %s errors\n' ended $outcome >$port
    done) </dev/null >/dev/null 2>&1 &
`
)

// seedDisk returns a seed for cloud-init's NoCloud source: an ISO 9660 file system with the label cidata.
func seedDisk() nbd.Export {
	const sector, sectors = 2048, 64
	const descriptor, terminator, root, meta, user = 16, 17, 18, 19, 20 // sector numbers
	const directory = 2
	bothEndian := func(n int) []byte {
		return binary.BigEndian.AppendUint32(binary.LittleEndian.AppendUint32(nil, uint32(n)), uint32(n))
	}
	record := func(name string, at, size int, flags byte) []byte { // a name of odd length needs no padding
		date := []byte{70, 1, 1, 0, 0, 0, 0}
		return slices.Concat([]byte{byte(33 + len(name)), 0}, bothEndian(at), bothEndian(size), date,
			[]byte{flags, 0, 0, 1, 0, 0, 1, byte(len(name))}, []byte(name))
	}
	iso := make([]byte, sectors*sector)
	self := record("\x00", root, sector, directory)
	volume := iso[descriptor*sector:]
	copy(volume, fmt.Sprintf("\x01CD001\x01\x00%32s%-32s", "", "cidata"))
	copy(volume[80:], bothEndian(sectors))
	copy(volume[120:], []byte{1, 0, 0, 1, 1, 0, 0, 1, 0, sector >> 8, sector >> 8, 0}) // volume 1 of 1, and the block size
	copy(volume[156:], self)
	volume[881] = 1 // version of the file structure
	copy(iso[terminator*sector:], "\xffCD001\x01")
	copy(iso[root*sector:], slices.Concat(self, record("\x01", root, sector, directory),
		record("META-DATA;1", meta, len(metaData), 0), record("USER-DATA;1", user, len(userData), 0)))
	copy(iso[meta*sector:], metaData)
	copy(iso[user*sector:], userData)
	return LocalDisk{bytes.NewReader(iso)}
}
