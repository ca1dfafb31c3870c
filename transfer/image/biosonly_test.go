package image

import (
	"bytes"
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
