package diskformat

import (
	"bytes"
	"regexp"
	"testing"
)

func TestVMDKContentIDFollowsTheContent(t *testing.T) {
	id := func(offset, workers int) string {
		content := make([]byte, 1<<20)
		content[offset] = 1
		disk, err := New(memorySource{bytes.NewReader(content)}, Options{Format: Raw})
		if err != nil {
			t.Fatal(err)
		}
		var packed bytes.Buffer
		if err := PackVMDK(t.Context(), &packed, disk, standardDeflate{}, workers); err != nil {
			t.Fatal(err)
		}
		return string(regexp.MustCompile(`\nCID=[0-9a-f]{8}\n`).Find(packed.Bytes()))
	}
	first := id(1000, 1)
	if first == "" || first != id(1000, 4) || first == id(1001, 1) || first == id(1000+vmdkWriteGrain, 1) {
		t.Errorf("%q must depend on the bytes and their position, and on nothing else", first)
	}
}

type memorySource struct{ *bytes.Reader }

func (memorySource) Close() error { return nil }
