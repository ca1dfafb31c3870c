//go:build full

package image

import (
	"bytes"
	"crypto/sha256"
	"crypto/sha512"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"loggia/diskformat"
)

// prelude is for scripts that make inputs with the real tools.
const prelude = `PATH=$PATH:/usr/sbin:/sbin
conv() { qemu-img convert -f raw -O "$1" "${@:3}" disk "$2"; }
put() { printf "$3" | dd of="$1" bs=1 seek="$2" conv=notrunc status=none; }
mbr() { put disk 446 '\x80\0\0\0\x83\0\0\0\x40\0\0\0\xc0\x07\0\0'; put disk 510 '\x55\xaa'; }
gpt() { printf 'label: gpt\nfirst-lba: 34\nstart=64,size=1900\n' | sfdisk -q --no-reread --no-tell-kernel disk; }
ova() {
	conv vmdk 'z os.vmdk' -o subformat=streamOptimized; qemu-img create -f qcow2 data 2M; gzip data
	echo '<Envelope xmlns:o="o"><References><File o:id="a" o:href="data.gz"/><File o:id="b" o:href="z%20os.vmdk"/></References>
	<DiskSection><Disk o:diskId="1" o:fileRef="a"/><Disk o:diskId="2" o:fileRef="b"/></DiskSection>
	<VirtualSystem><VirtualHardwareSection><Item><HostResource>ovf:/disk/2</HostResource></Item>
	<Item><HostResource>ovf:/disk/1</HostResource></Item></VirtualHardwareSection></VirtualSystem></Envelope>' >m.ovf
	{ sha1sum --tag m.ovf; sha256sum --tag z*; sha512sum --tag data.gz; } >m.mf
	eval "$1"; tar -cf f m.* data.gz z*
}
`

// makeInput runs a script in a new directory that holds "disk", a sparse 1 MiB file with 31 extents.
// It returns the path of the input that the script made, f or f.EXTENSION, and the final content of disk.
func makeInput(t testing.TB, script string) (path string, disk []byte) {
	t.Helper()
	dir := t.TempDir()
	f, err := os.Create(filepath.Join(dir, "disk"))
	for i := int64(1); i < 32 && err == nil; i++ {
		_, err = f.WriteAt(bytes.Repeat([]byte{byte(i), 0xfe}, 300), i<<15)
	}
	if err := errors.Join(err, f.Truncate(1<<20), f.Close()); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("bash", "-ec", prelude+script)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s (scripts/setup.sh installs the tools): %v\n%s", script, err, out)
	}
	if disk, err = os.ReadFile(f.Name()); err != nil {
		t.Fatal(err)
	}
	named, _ := filepath.Glob(filepath.Join(dir, "f.*"))
	return append(named, filepath.Join(dir, "f"))[0], disk
}

func TestReadsDownloads(t *testing.T) {
	const long = `d=$(printf %090d 0); mkdir -p $d; cp disk $d/$d; `
	for name, test := range map[string]struct {
		script, warning string
		o               Options
		dataDisks       int
	}{
		"tar v7":           {script: "tar -H v7 -cf f disk"},
		"tar ustar":        {script: long + "tar -H ustar -cf f $d", o: Options{Member: fmt.Sprintf("%090d/%090d", 0, 0)}},
		"tar gnu":          {script: long + "tar -H gnu -cf f $d", o: Options{Member: fmt.Sprintf("%090d/%090d", 0, 0)}},
		"tar pax":          {script: long + "tar -H pax -cf f $d", o: Options{Member: fmt.Sprintf("%090d/%090d", 0, 0)}},
		"tar sparse xz":    {script: "tar -ScJf f disk"},
		"tar sparse 0.0":   {script: "tar -H pax --sparse-version=0.0 -cf f disk"},
		"tar sparse 0.1":   {script: "tar -H pax --sparse-version=0.1 -cf f disk"},
		"tar sparse 1.0":   {script: "tar -H pax --sparse-version=1.0 -cf f disk", o: Options{Member: "./disk"}},
		"tar metadata":     {script: "conv qcow2 box.img; echo {} >m.json; echo x >._box.img; ln -s box.img l.img; tar -czf f ._b* *.*"},
		"tar small blobs":  {script: "mbr; head -c 64K disk | tail -c 32K >b; seq 9 | gzip >log.gz; tar -cf f b log.gz disk"},
		"tar unsafe name":  {script: "tar -P --transform s,^,../, -cf f disk"},
		"tar of fixed vhd": {script: "conv vpc d -o subformat=fixed,force_size; tar -cf f d"},
		"fixed vhd of tar": {script: "tar -cf t disk; mv t disk; conv vpc f -o subformat=fixed,force_size"},
		"zip":              {script: "conv vdi d; echo hi >README; zip f.zip README d"},
		"zip64 from pipe":  {script: "cat disk | zip f.zip -"},
		"zip bzip2 in xz":  {script: "zip -Z bzip2 z.zip disk; xz <z.zip >f"},
		"ova":              {script: "ova", dataDisks: 1},
		"ova in zip":       {script: "ova; mv f m.ova; zip f.zip m.ova", o: Options{Member: "z os.vmdk"}},
		"bzip2":            {script: "bzip2 <disk >f"},
		"lz4":              {script: "lz4 <disk >f"},
		"two layers":       {script: "xz <disk | gzip >f"},
		"gzip padded":      {script: "gzip <disk >f; truncate -s 200K f"},
		"gzip firmware": {script: `gzip <disk >f; printf '\0\0\0\0\0\0\0\0{}FWx0crc_\1\0\0\0\0\0\0\x1a' >>f
			printf 'sigFWx0crc_\0\0\0\0\0\0\0\x13' >>f`},
		"vdi fixed": {script: "conv vdi f -o static=on"},
		"qcow2 snapshot": {script: "conv qcow2 f; qemu-img snapshot -c s f; qemu-io -t unsafe -c 'write 4k 4k' f; " +
			"qemu-img convert f disk"},
		"qcow2 dirty":       {script: `conv qcow2 f -o lazy_refcounts=on; put f 79 '\1'`},
		"vmdk comment":      {script: "conv vmdk f -o subformat=streamOptimized; put f 514 Other"},
		"vmdk flat":         {script: "conv vmdk f -o subformat=monolithicFlat; sed -i 1d f"},
		"vmdk split in zip": {script: "mkdir v; conv vmdk v/d.vmdk -o subformat=twoGbMaxExtentSparse; zip -r f.zip v"},
		"unaligned mbr":     {script: "mbr; echo >>disk; cp disk f; truncate -s %512 disk", warning: "padded with 511"},
		"unaligned ext4":    {script: "mkfs.ext4 -qF disk; echo >>disk; cp disk f; truncate -s %512 disk", warning: "padded"},
		"no backup gpt":     {script: "gpt; truncate -s -16K disk; gzip <disk >f", warning: "backup GPT"},
		"raw named vhd":     {script: "mbr; cp disk f.vhd", warning: "name says .vhd"},
		"raw named qcow2":   {script: "cp disk f.qcow2", warning: "name says .qcow2"},
		"starts with text":  {script: "seq 20000 | dd of=disk conv=notrunc; cp disk f"},
		"as-is tar":         {script: "tar -cf f disk; cp f disk", o: Options{AsIs: true}},
		"as-is qed":         {script: "conv qed f; cp f disk", o: Options{AsIs: true}},
		"as-is text":        {script: "echo hi | tee f >disk; truncate -s 512 disk", o: Options{AsIs: true}, warning: "padded"},
		"as-is member":      {script: "mbr; truncate -s 64K disk; tar -czf f disk", o: Options{AsIs: true, Member: "disk"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path, want := makeInput(t, test.script)
			img, err := Load(t.Context(), path, test.o)
			if err != nil {
				t.Fatal(err)
			}
			defer img.Close()
			got := make([]byte, img.Disks[0].Size())
			eachExtent(t, img.Disks[0], func(at int64, b []byte) { copy(got[at:], b) })
			whole, err := readAll(img.Disks[0])
			if err != nil || !bytes.Equal(got, want) || !bytes.Equal(whole, want) || len(img.Disks) != 1+test.dataDisks {
				t.Errorf("wrong content: %d disks, %d of %d bytes, %v", len(img.Disks), len(got), len(want), err)
			}
			if said := strings.Join(img.Warnings, "\n"); !strings.Contains(said, test.warning) || test.warning == "" && said != "" {
				t.Errorf("warnings %q, want %q", said, test.warning)
			}
		})
	}
}

func eachExtent(t *testing.T, d diskformat.Disk, fn func(at int64, b []byte)) {
	t.Helper()
	for at := int64(0); at < d.Size(); {
		start, end, err := d.NextData(at)
		if err != nil || end <= at || end-start > 64<<20 {
			t.Fatalf("NextData(%d) = %d, %d, %v", at, start, end, err)
		}
		b := make([]byte, end-start)
		if _, err := d.ReadAt(b, start); err != nil {
			t.Fatal(err)
		}
		fn(start, b)
		at = end
	}
}

func TestRefusesDownloads(t *testing.T) {
	format, truncated, external := diskformat.ErrFormat, diskformat.ErrTruncated, diskformat.ErrExternal
	const flat = "conv vmdk f.vmdk -o subformat=monolithicFlat; rm f-flat.vmdk; "
	for _, test := range []struct {
		script string
		kind   error
		text   string
	}{
		{`printf '%-512s' '<!DOCTYPE html>' >f`, format, "web page"},
		{`seq 99999 | head -c 128K | gzip >f`, format, "text file"},
		{`seq 999 | iconv -t utf-16 | head -c 512 >f`, format, "UTF-16"},
		{`echo version https://git-lfs.github.com/spec/v1 >f`, format, "git lfs pull"},
		{`mkdir etc; ln -s x etc/os-release; cp disk boot.img; tar -czf f ./etc boot.img`, format, "root filesystem"},
		{`echo {} >oci-layout; tar -cf f oci-layout disk`, format, "container image"},
		{`echo hi >$'a\e'; tar -cf f a*`, format, `its files: "a\x1b"`},
		{`echo disk | cpio -o >f`, format, "cpio"},
		{`echo disk | cpio -o -H newc >f`, format, "cpio"},
		{`put disk 0 'LgBn\1\0'; cp disk f`, format, "loggia bundle import"},
		{`put disk 0 'VMA\0'; zstd <disk >f`, format, "vma extract"},
		{`conv qed f`, format, "qemu-img convert"},
		{`cp disk a.img; conv qcow2 b; tar -cf f a.img b`, format, `--member: "a.img", "b"`},
		{`head -c 512 disk >seed.iso; tar -cf f seed.iso disk`, format, `--member: "seed.iso", "disk"`},
		{`head -c 512 disk >seed.iso; gzip <disk >d.gz; tar -cf f seed.iso d.gz`, format, `--member: "seed.iso", "d.gz"`},
		{`head -c 512 disk >blob; cp /bin/sh prog; tar -cf f blob prog`, format, "holds no disk image"},
		{`xz -F lzma -1 <disk >f; truncate -s %512 f`, format, "xz -d"},
		{`conv qcow f`, diskformat.ErrUnsupported, "qemu-img convert"},
		{`conv qcow2 f -o data_file=data`, external, "qemu-img convert"},
		{`conv qcow2 f; put f 35 '\2'`, diskformat.ErrEncrypted, "qemu-img convert"},
		{`gzip <disk | gzip | gzip >f`, format, "layers of compression"},
		{`tar -cf a disk; tar -cf b a; tar -cf f b`, format, "nested archives"},
		{`ova`, format, "holds 2 disks"},
		{`ova 'echo >>data.gz'`, ErrChecksum, `"data.gz": checksum mismatch`},
		{`ova 'mv z* z'`, external, "missing from the archive"},
		{`mbr; head -c 512K disk >f`, truncated, "MBR"},
		{`gpt; head -c 512K disk | gzip >f`, truncated, "GPT"},
		{`gpt; head -c -512 disk >f`, truncated, "its GPT"},
		{`mkfs.ext4 -qF disk; head -c 512K disk >f`, truncated, "ext filesystem"},
		{`cp disk f.vhd`, truncated, "no VHD footer"},
		{`tar -cf f disk; truncate -s 512K f`, truncated, "tar member"},
		{`head -c 1000 disk >f`, diskformat.ErrUnaligned, "no partition table"},
		{`zip -0 f.zip disk; truncate -s 512K f.zip`, diskformat.ErrInconsistent, "truncated or damaged"},
		{`zip -0 f.zip disk; put f.zip 500000 x`, diskformat.ErrInconsistent, "checksum error"},
		{`zip -P secret f.zip disk`, diskformat.ErrEncrypted, "encrypted"},
		{flat, external, "not found"},
		{flat + "ln -s disk f-flat.vmdk", external, "regular file"},
		{flat + "cp disk f-flat.vmdk; tar --remove-files -cf f f.vmdk", external, "missing from the archive"},
		{`conv vmdk d.vmdk -o subformat=twoGbMaxExtentSparse; mv d-s001.vmdk f`, external, "one extent"},
	} {
		t.Run("", func(t *testing.T) {
			t.Parallel()
			path, _ := makeInput(t, test.script)
			if _, err := Open(t.Context(), path, Options{}); !errors.Is(err, test.kind) || !strings.Contains(err.Error(), test.text) {
				t.Errorf("%s: got %v, want %q (%v)", test.script, err, test.text, test.kind)
			}
		})
	}
}

// Large sparse disks need time and scratch space only for their data.
func TestLargeSparseDisks(t *testing.T) {
	for _, script := range []string{
		"tar -ScJf f big",
		"tar -H pax -Sczf f big",
		"qemu-img convert -f raw -O vmdk -o subformat=twoGbMaxExtentSparse big f",
		"qemu-img convert -f raw -O vmdk -o subformat=twoGbMaxExtentFlat big d.vmdk; tar -Scf f *.vmdk",
	} {
		path, _ := makeInput(t, "put big $((2**31-1)) ab; put big $((19<<30)) c; truncate -s 20G big; "+script)
		d, err := Open(t.Context(), path, Options{Room: 1 << 20})
		if err != nil {
			t.Fatalf("%s: %v", script, err)
		}
		found := ""
		eachExtent(t, d, func(at int64, b []byte) {
			for i, c := range b {
				if c != 0 {
					found += fmt.Sprintf("%c@%x ", c, at+int64(i))
				}
			}
		})
		if err := d.Close(); err != nil || d.Size() != 20<<30 || found != "a@7fffffff b@80000000 c@4c0000000 " {
			t.Errorf("%s: size %d, data %s, %v", script, d.Size(), found, err)
		}
	}
}

func TestSourceNeverOpensLocalExtents(t *testing.T) {
	path, _ := makeInput(t, "conv vmdk f -o subformat=monolithicFlat")
	t.Chdir(filepath.Dir(path))
	if _, err := New(t.Context(), source(run(t, "cat", path)), Options{Name: path}); !errors.Is(err, diskformat.ErrExternal) {
		t.Errorf("got %v", err)
	}
}

func TestChecksumIsOfTheDownload(t *testing.T) {
	path, disk := makeInput(t, "tar -czf f disk")
	download := run(t, "cat", path)
	for sum, want := range map[string]error{
		fmt.Sprintf("sha256:%x", sha256.Sum256(download)): nil,
		fmt.Sprintf("SHA512:%X", sha512.Sum512(download)): nil,
		fmt.Sprintf("sha256:%x", sha256.Sum256(disk)):     ErrChecksum,
		fmt.Sprintf("sha512:%x", sha256.Sum256(download)): diskformat.ErrFormat,
	} {
		img, err := LoadStream(t.Context(), bytes.NewBuffer(download), Options{Checksum: sum})
		if err == nil {
			err = img.Close()
		}
		if !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", sum, err, want)
		}
	}
}
