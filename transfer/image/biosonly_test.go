package image

import (
	"bytes"
	"hash/crc32"
	"testing"
)

func TestBIOSOnly(t *testing.T) {
	for kinds, want := range map[string]bool{
		"\x83": true, "\x07\x07": true, "\x83\xef": false, "\xee": false, "\x83\xee": false, "": false,
	} {
		sector := make([]byte, 512)
		copy(sector[510:], "\x55\xaa")
		for i, kind := range []byte(kinds) {
			sector[446+16*i+4], sector[446+16*i+12] = kind, 1
		}
		if BIOSOnly(bytes.NewReader(sector)) != want || BIOSOnly(bytes.NewReader(sector[:511])) {
			t.Errorf("partition types %x: want %t", kinds, want)
		}
	}
}

// gptOfTypes returns a disk whose partitions all begin at sector 40.
func gptOfTypes(attributes byte, types ...string) []byte {
	disk := make([]byte, 64<<10)
	copy(disk[446+4:], "\xee")
	copy(disk[510:], "\x55\xaaEFI PART")
	header := disk[512:][:92]
	for offset, value := range map[int]byte{12: 92, 72: 2, 80: 128, 84: 128} {
		header[offset] = value
	}
	le.PutUint32(header[16:], crc32.ChecksumIEEE(header))
	for i, kind := range types {
		entry := disk[1024+128*i:]
		copy(entry, kind)
		entry[32], entry[48] = 40, attributes
	}
	return disk
}

func TestBIOSOnlyWithAGPT(t *testing.T) {
	const data = "any other type.."
	withFAT := func(entry string) []byte {
		disk := gptOfTypes(0, gptBIOSBoot, data)
		fat := disk[40*512:]
		copy(fat[11:], "\x00\x02\x01\x01\x00\x02") // sectors of 512 bytes, of which 1 is reserved, and 2 tables
		copy(fat[22:], "\x01")
		copy(fat[54:], "FAT16")
		copy(fat[3*512+32:], entry)
		return disk
	}
	for name, c := range map[string]struct {
		disk []byte
		want bool
	}{
		"GRUB":               {gptOfTypes(0, data, gptUnused, gptBIOSBoot), true},
		"FreeBSD":            {gptOfTypes(0, gptFreeBSDBoot, data), true},
		"syslinux":           {gptOfTypes(gptLegacyBootable, data), true},
		"both":               {gptOfTypes(0, gptBIOSBoot, data, gptEFISystem), false},
		"neither":            {gptOfTypes(0, data), false},
		"truncated":          {gptOfTypes(0, gptBIOSBoot)[:2048], false},
		"FAT":                {withFAT("GRUB       \x10"), true},
		"EFI in a plain FAT": {withFAT("EFI        \x10"), false},
	} {
		if BIOSOnly(bytes.NewReader(c.disk)) != c.want {
			t.Errorf("%s: want %t", name, c.want)
		}
	}
}

func FuzzBIOSOnly(f *testing.F) {
	f.Add(gptOfTypes(0, gptBIOSBoot, "any other type.."))
	f.Fuzz(func(_ *testing.T, disk []byte) { BIOSOnly(bytes.NewReader(disk)) })
}

func TestMBRWithAnEFIDirectoryBootsWithUEFI(t *testing.T) {
	disk := make([]byte, 64<<10)
	copy(disk[446:], "\x80\x00\x00\x00\x0e\x00\x00\x00\x01\x00\x00\x00\x7f") // FAT16, from sector 1
	copy(disk[510:], "\x55\xaa")
	copy(disk[512+11:], "\x00\x02\x01\x01") // its root follows 1 reserved sector of 512 bytes
	copy(disk[512+54:], "FAT16")
	if !BIOSOnly(bytes.NewReader(disk)) {
		t.Error("the disk has no EFI directory yet")
	}
	copy(disk[1024:], "EFI        \x10")
	if BIOSOnly(bytes.NewReader(disk)) {
		t.Error("the EFI directory was not found")
	}
}
