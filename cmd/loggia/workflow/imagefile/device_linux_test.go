package imagefile

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"loggia/internal/digest"
	"loggia/internal/progress"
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

	for _, tc := range []struct {
		locked   int64 // bytes from offset 100: QEMU locks 1 to read, and 2 to write
		warnings int
	}{{1, 0}, {2, 2}} {
		if err := unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_RDLCK, Start: 100, Len: tc.locked}); err != nil {
			t.Fatal(err)
		}
		var said strings.Builder
		ui := progress.Writer{Out: &said}
		if err := new(Output).Prepare(t.Context(), ui, f.Name(), nil, digest.Digest{}, 512); err != nil {
			t.Error(err)
		}
		source, sourceErr := Open(t.Context(), ui, f.Name(), Input{AsIs: true}, "os")
		seed, seedErr := OpenSeed(t.Context(), ui, f.Name(), Input{AsIs: true}, "os")
		if sourceErr != nil || seedErr != nil {
			t.Fatal(sourceErr, seedErr)
		}
		source.Close()
		seed.Close()
		if strings.Count(said.String(), "QEMU") != tc.warnings {
			t.Errorf("with %d locked bytes: %q", tc.locked, said.String())
		}
	}
}
