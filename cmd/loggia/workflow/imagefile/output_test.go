package imagefile

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	v1 "loggia/api/v1"
	"loggia/diskformat"
	"loggia/internal/digest"
	"loggia/internal/progress"
	"loggia/transfer/pull"
)

func TestConflictingOutputOptionsAreRefused(t *testing.T) {
	file := filepath.Join(t.TempDir(), "vm")
	for _, tc := range []struct {
		flags     Output
		out, want string
	}{
		{Output{Format: "vdi"}, file, `--format "vdi": must be one of`},
		{Output{Format: "vhd", Compress: true}, file, "--compress: requires --format qcow2, not vhd"},
		{Output{Format: formatAuto, RoundUp: true}, file + ".vhdx", "--round-up: requires --format vhd or vhd-dynamic, not vhdx"},
		{Output{Format: "qcow2"}, os.DevNull, "must be raw for the device"},
		{Output{Format: "raw", Mode: 0o644}, Stdio, "--mode: applies only to a file"},
	} {
		if err := tc.flags.Resolve(tc.out, false); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%+v: got %v, want %q", tc.flags, err, tc.want)
		}
	}
}

func TestCompressedOutputHoldsTheDisk(t *testing.T) {
	want := bytes.Repeat([]byte("sixteen bytes.\r\n"), 1<<17)
	clear(want[1<<19 : 1<<20])
	raw := filepath.Join(t.TempDir(), "disk.raw")
	if err := os.WriteFile(raw, want, 0o600); err != nil {
		t.Fatal(err)
	}

	for _, flags := range []Output{{Format: "qcow2", Compress: true}, {Format: "vmdk"}} {
		t.Run(flags.Format, func(t *testing.T) {
			packed, err := os.Create(filepath.Join(t.TempDir(), "packed"))
			if err != nil {
				t.Fatal(err)
			}
			defer packed.Close()
			var opts pull.Options
			flags.Apply(&opts, v1.Version{}, digest.Digest{})
			from, err := diskformat.OpenBlob(raw)
			if err != nil {
				t.Fatal(err)
			}
			defer from.Close()
			if _, err := opts.Repack(t.Context(), from, packed); err != nil {
				t.Fatal(err)
			}
			if size, err := packed.Seek(0, io.SeekEnd); err != nil || size > int64(len(want))/2 {
				t.Errorf("%d bytes were packed into %d: %v", len(want), size, err)
			}

			disk, err := Open(t.Context(), progress.Writer{Out: io.Discard}, packed.Name(), Input{Format: flags.Format}, "os")
			if err != nil {
				t.Fatal(err)
			}
			defer disk.Close()
			if got, err := io.ReadAll(io.NewSectionReader(disk, 0, disk.Size())); err != nil || !bytes.Equal(got, want) {
				t.Errorf("the image holds other bytes than the disk: %v", err)
			}
		})
	}
}
