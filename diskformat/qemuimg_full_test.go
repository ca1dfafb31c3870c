//go:build full

package diskformat

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"loggia/testing/harness/seeded"
)

// Every option that the installed qemu-img offers must be tested, either as supported or in TestQemuImgRefused.
func TestEveryOptionIsTried(t *testing.T) {
	refused := regexp.MustCompile(`^(backing_|data_file|encrypt)`)
	for _, format := range []string{"qcow2", "vpc", "vhdx", "vmdk"} {
		tried := map[string]bool{"size": true}
		for _, w := range written {
			if options, _, _ := strings.Cut(w.options, " "); w.format == format {
				for _, o := range strings.Split(options, ",") {
					name, _, _ := strings.Cut(o, "=")
					tried[name] = true
				}
			}
		}
		known := regexp.MustCompile(`(?m)^  ([a-z0-9_.-]+)=`).FindAllSubmatch(qemuImg(t, "create", "-f", format, "-o", "help"), -1)
		if len(known) < 3 {
			t.Errorf("%s: %d options are known", format, len(known))
		}
		for _, m := range known {
			if name := string(m[1]); !tried[name] && !refused.MatchString(name) {
				t.Errorf("%s: option %s is not tested", format, name)
			}
		}
	}
}

// TestQemuImg reads what qemu-img wrote with every option.
func TestQemuImg(t *testing.T) {
	dir, rnd := t.TempDir(), seeded.Rand(t)
	raw := filepath.Join(dir, "disk.raw")
	// The size is not a multiple of any cluster size, so the last cluster is partial.
	want := writeRaw(t, rnd, raw, 9<<20+5*SectorSize)
	z := newZstd(t)
	for i, test := range written {
		t.Run(test.format+","+test.options, func(t *testing.T) {
			options, flags, _ := strings.Cut(test.options, " ")
			args := []string{"convert", "-f", "raw", "-O", test.format}
			if options != "" {
				args = append(args, "-o", options)
			}
			image := filepath.Join(dir, strconv.Itoa(i))
			defer os.Remove(image)
			qemuImg(t, append(append(args, strings.Fields(flags)...), raw, image)...)
			d, err := Open(image, Options{Zstd: z})
			if err != nil {
				t.Fatal(err)
			}
			defer d.Close()
			format := map[string]Format{"raw": Raw, "qcow2": QCOW2, "vpc": VHD, "vhdx": VHDX, "vmdk": VMDK}[test.format]
			if d.Format() != format {
				t.Fatalf("format %s, want %s", d.Format(), format)
			}
			compareDisk(t, rnd, d, want)
		})
	}
}

// TestQemuIO reads images after small writes, zeros and discards in the middle of clusters, which
// convert never does.
func TestQemuIO(t *testing.T) {
	path, err := exec.LookPath("qemu-io")
	if err != nil {
		t.Fatalf("qemu-io is not installed: apt-get install qemu-utils: %v", err)
	}
	const size = 20 << 20
	for i, options := range []string{
		"compat=0.10", "compat=1.1", "cluster_size=512", "cluster_size=2M", "preallocation=metadata",
		"extended_l2=on", "extended_l2=on,cluster_size=16k", "extended_l2=on,cluster_size=2M", "extended_l2=on,preallocation=metadata",
	} {
		t.Run(options, func(t *testing.T) {
			dir, rnd := t.TempDir(), seeded.Rand(t)
			image := filepath.Join(dir, strconv.Itoa(i))
			qemuImg(t, "create", "-f", "qcow2", "-o", options, image, strconv.Itoa(size))
			want := make([]byte, size)
			args := []string{"-f", "qcow2", "-d", "unmap"}
			for range 60 {
				n := min(int64(SectorSize)<<rnd.IntN(12), size)
				off := rnd.Int64N((size-n)/SectorSize+1) * SectorSize
				args = append(args, "-c", change(rnd, want[off:off+n], off))
			}
			if out, err := exec.Command(path, append(args, image)...).CombinedOutput(); err != nil || bytes.Contains(out, []byte("failed")) {
				t.Fatalf("qemu-io: %v\n%s", err, out)
			}
			d, err := Open(image, Options{})
			if err != nil {
				t.Fatal(err)
			}
			defer d.Close()
			compareDisk(t, rnd, d, want)
		})
	}
}

// Dirty bitmaps must not affect the disk's content.
func TestQCOW2Bitmap(t *testing.T) {
	dir, rnd := t.TempDir(), seeded.Rand(t)
	raw, image := filepath.Join(dir, "disk.raw"), filepath.Join(dir, "image")
	want := writeRaw(t, rnd, raw, 1<<20)
	qemuImg(t, "convert", "-f", "raw", "-O", "qcow2", raw, image)
	qemuImg(t, "bitmap", "--add", image, "backup")
	d, err := Open(image, Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	compareDisk(t, rnd, d, want)
}

// A disk with many tables must have its data at the same offsets in every format, with holes in between.
func TestLargeImages(t *testing.T) {
	const size, block = 5<<30 + 3*SectorSize, 4 << 10
	dir := t.TempDir()
	raw, image := filepath.Join(dir, "disk.raw"), filepath.Join(dir, "image")
	places := writePlaces(t, raw, size, block)
	for _, format := range []string{
		"vmdk", "vmdk -o subformat=streamOptimized", "vmdk -o compat6=on,zeroed_grain=on",
		"vhdx", "vhdx -o block_size=1M", "vpc -o force_size=on", "vpc -o subformat=fixed,force_size=on",
		"qcow2", "qcow2 -c", "qcow2 -o extended_l2=on", "qcow2 -o cluster_size=512", "qcow2 -o cluster_size=2M", "raw",
	} {
		t.Run(format, func(t *testing.T) {
			defer os.Remove(image)
			qemuImg(t, append(append([]string{"convert", "-f", "raw", "-O"}, strings.Fields(format)...), raw, image)...)
			d, err := Open(image, Options{})
			if err != nil {
				t.Fatal(err)
			}
			defer d.Close()
			comparePlaces(t, d, places, block)
		})
	}
}
