package image_test

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"loggia/diskformat"
	"loggia/transfer/image"
)

// TestContainers needs no external tools. The tests tagged full read the output of the real tools.
func TestContainers(t *testing.T) {
	must := func(_ int, err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	tarOf := func(format tar.Format, files ...string) string { // name, content, ...
		var b bytes.Buffer
		w := tar.NewWriter(&b)
		for f := range slices.Chunk(files, 2) {
			must(0, w.WriteHeader(&tar.Header{Name: f[0], Size: int64(len(f[1])), Format: format}))
			must(io.WriteString(w, f[1]))
		}
		must(0, w.Close())
		return b.String()
	}
	zipOf := func(method uint16, files ...string) string {
		var b bytes.Buffer
		w := zip.NewWriter(&b)
		for f := range slices.Chunk(files, 2) {
			member, err := w.CreateHeader(&zip.FileHeader{Name: f[0], Method: method})
			must(0, err)
			must(io.WriteString(member, f[1]))
		}
		must(0, w.Close())
		return b.String()
	}
	gzipOf := func(content string) string {
		var b bytes.Buffer
		w := gzip.NewWriter(&b)
		must(io.WriteString(w, content))
		must(0, w.Close())
		return b.String()
	}
	// An MBR with one partition that ends at 128 KiB.
	disk := strings.Repeat("\x00", 446) + "\x80\x00\x00\x00\x83\x00\x00\x00\x40\x00\x00\x00\xc0\x00\x00\x00" +
		strings.Repeat("\x00", 48) + "\x55\xaa" + strings.Repeat("\x01\xfe", (128<<10-512)/2)
	other, long := disk[:len(disk)-1]+"x", strings.Repeat("d", 150)+".raw"
	const ovf = `<Envelope xmlns:o="o"><References><File o:id="f" o:href="os.raw"/></References>
		<DiskSection><Disk o:diskId="1" o:fileRef="f"/></DiskSection><VirtualSystem><VirtualHardwareSection>
		<Item><HostResource>ovf:/disk/1</HostResource></Item></VirtualHardwareSection></VirtualSystem></Envelope>`
	manifest := fmt.Sprintf("SHA256(os.raw)= %x\n", sha256.Sum256([]byte(disk)))
	const descriptor = "# Disk DescriptorFile\nversion=1\nCID=1\nparentCID=ffffffff\ncreateType=\"monolithicFlat\"\n" +
		"RW 256 FLAT \"d-flat.vmdk\" 0\n"
	gnu, two := tar.FormatGNU, tarOf(tar.FormatUSTAR, "a.raw", other, "b.raw", disk)

	for name, c := range map[string]struct {
		input, member string
		want          error
	}{
		"gzip":             {input: gzipOf(disk)},
		"GNU long name":    {input: tarOf(gnu, long, disk), member: long},
		"pax long name":    {input: tarOf(tar.FormatPAX, long, disk), member: long},
		"tar.gz":           {input: gzipOf(tarOf(gnu, "README", "text", "d.raw", disk))},
		"gzip in tar":      {input: tarOf(gnu, "log.gz", gzipOf("text"), "d.raw.gz", gzipOf(disk))},
		"stored zip":       {input: zipOf(zip.Store, "d.raw", disk)},
		"tar in zip":       {input: zipOf(zip.Deflate, "README", "text", "d.tar", tarOf(gnu, "d.raw", disk))},
		"chosen member":    {input: two, member: "b.raw"},
		"OVA":              {input: tarOf(gnu, "m.ovf", ovf, "m.mf", manifest, "os.raw", disk)},
		"OVA lists itself": {input: tarOf(gnu, "m.ovf", ovf, "m.mf", manifest+strings.Replace(manifest, "os.raw", "m.mf", 1), "os.raw", disk)},
		"flat VMDK":        {input: tarOf(gnu, "d.vmdk", descriptor, "d-flat.vmdk", disk)},
		"missing extent":   {input: tarOf(gnu, "d.vmdk", descriptor), want: diskformat.ErrExternal},
		"changed OVA":      {input: tarOf(gnu, "m.ovf", ovf, "m.mf", manifest, "os.raw", other), want: image.ErrChecksum},
		"incomplete OVA":   {input: tarOf(gnu, "m.ovf", ovf), want: diskformat.ErrExternal},
		"two disks":        {input: two, want: diskformat.ErrFormat},
		"unknown member":   {input: two, member: "c.raw", want: diskformat.ErrFormat},
		"no disk":          {input: tarOf(gnu, "README", "text"), want: diskformat.ErrFormat},
		"container image":  {input: tarOf(gnu, "oci-layout", "{}", "blob", disk), want: diskformat.ErrFormat},
		"web page":         {input: fmt.Sprintf("%-512s", "<!DOCTYPE html>"), want: diskformat.ErrFormat},
		"three layers":     {input: gzipOf(gzipOf(gzipOf(disk))), want: diskformat.ErrFormat},
		"truncated disk":   {input: disk[:64<<10], want: diskformat.ErrTruncated},
		"truncated tar":    {input: two[:64<<10], want: diskformat.ErrTruncated},
		"truncated zip":    {input: zipOf(zip.Store, "d.raw", disk)[:64<<10], want: diskformat.ErrInconsistent},
		"changed zip data": {input: strings.Replace(zipOf(zip.Store, "d.raw", disk), disk, other, 1), want: diskformat.ErrInconsistent},
	} {
		img, err := image.LoadStream(t.Context(), strings.NewReader(c.input), image.Options{Member: c.member, TempDir: t.TempDir()})
		if !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
		if err != nil {
			continue
		}
		got, err := io.ReadAll(io.NewSectionReader(img.Disks[0], 0, img.Disks[0].Size()))
		if err := errors.Join(err, img.Close()); err != nil || string(got) != disk || len(img.Disks) != 1 {
			t.Errorf("%s: wrong content: %d disks, %d bytes, %v", name, len(img.Disks), len(got), err)
		}
	}
}
