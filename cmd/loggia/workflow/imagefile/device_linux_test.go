package imagefile

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	v1 "loggia/api/v1"
	"loggia/internal/clierr"
	"loggia/internal/digest"
	"loggia/internal/progress"
	"loggia/transfer/pull"
)

func TestMissingDeviceIsRefused(t *testing.T) {
	const missing = "/dev/loggia-no-such-disk"
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(missing, link); err != nil {
		t.Fatal(err)
	}
	for out, refused := range map[string]bool{missing: true, link: true, link + ".raw": false, "/dev/shm/disk.raw": false, Stdio: false} {
		if err := new(Output).CheckOutput(out); (err != nil) != refused {
			t.Errorf("%s: %v", out, err)
		}
	}
	if err := (&Output{Force: true}).CheckOutput(missing); err != nil {
		t.Error(err)
	}
}

func TestSectorSizeOfAPartitionTable(t *testing.T) {
	for name, tc := range map[string]struct {
		bytes map[int]string
		want  []int
	}{
		"empty":       {nil, nil},
		"GPT":         {map[int]string{450: "\xee", 510: "\x55\xaa", 512: gptSignature}, []int{512}},
		"4Kn GPT":     {map[int]string{450: "\xee", 510: "\x55\xaa", 4096: gptSignature}, []int{4096}},
		"hybrid":      {map[int]string{512: gptSignature, 4096: gptSignature}, []int{512, 4096}},
		"MBR":         {map[int]string{446: "\x80", 450: "\x83", 510: "\x55\xaa"}, []int{512}},
		"file system": {map[int]string{446: "Remove disks", 510: "\x55\xaa"}, nil},
	} {
		head := make([]byte, headSize)
		for at, text := range tc.bytes {
			copy(head[at:], text)
		}
		if got := tableSectors(head); !slices.Equal(got, tc.want) || tableSectors(head[:511]) != nil {
			t.Errorf("%s: got %v, want %v", name, got, tc.want)
		}
	}
}

func TestFileOfARunningVM(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "vm.raw"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt([]byte(gptSignature+strings.Repeat(" ", 504)), 7680); err != nil {
		t.Fatal(err)
	}
	if kept, overwritten := oldBackupGPT(f, 512, 4096), oldBackupGPT(f, 512, 8192); kept != 7680 || overwritten != 0 {
		t.Errorf("backup GPT at %d and %d", kept, overwritten)
	}

	var started pull.Options // before the VM
	started.Out = f.Name()
	new(Output).Apply(&started, v1.Version{}, digest.Digest{})
	if err := started.CheckReplace(); err != nil {
		t.Fatal(err)
	}

	ui := progress.Writer{Out: io.Discard}
	for _, locked := range []int64{1, 2} { // bytes from offset 100: QEMU locks 1 to read, and 2 to write
		if err := unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_RDLCK, Start: 100, Len: locked}); err != nil {
			t.Fatal(err)
		}
		if err := started.CheckReplace(); !IsInUse(err) {
			t.Errorf("a pull ends with %v", err)
		}
		for _, force := range []bool{false, true} {
			err := (&Output{Force: force}).Prepare(t.Context(), ui, f.Name(), nil, digest.Digest{}, 512)
			if errors.Is(err, clierr.ErrUsage) == force {
				t.Errorf("overwriting, with %d locked bytes and force %t: %v", locked, force, err)
			}
			source, err := Open(t.Context(), ui, f.Name(), Input{AsIs: true, Force: force}, "os")
			if (err != nil) != (locked == 2 && !force) {
				t.Errorf("reading, with %d locked bytes and force %t: %v", locked, force, err)
			} else if err == nil {
				source.Close()
			}
		}
		seed, err := OpenSeed(t.Context(), ui, f.Name(), Input{AsIs: true}, "os")
		if err != nil {
			t.Fatal(err)
		}
		seed.Close()
	}
}
