package deltas

import (
	"bytes"
	"slices"
	"testing"

	"loggia/internal/digest"
)

func TestCacheIsBoundedAndEncrypted(t *testing.T) {
	const size, count = 10 * minEntrySpace, 50
	c, err := newCache(t.TempDir(), size)
	if err != nil {
		t.Fatal(err)
	}
	defer c.close()
	key := func(i int) digest.Digest { return digest.Of([]byte{byte(i)}) }
	value := func(i int) []byte { return bytes.Repeat([]byte{'p', 'l', 'a', 'i', 'n', byte(i)}, i*150) }
	for i := range count {
		if b := slices.Grow(value(i), 64); i%2 == 0 {
			c.putUsing(b[:0], key(i), b)
		} else {
			c.put(key(i), b)
		}
		for j := range i + 1 {
			got, ok := c.get(key(j))
			if ok && !bytes.Equal(got, value(j)) || !ok && j == i || ok && j <= i-10 || ok != c.has(key(j)) {
				t.Fatalf("after entry %d, entry %d: found %t, %d bytes", i, j, ok, len(got))
			}
		}
	}
	stored := make([]byte, 2*size)
	if n, _ := c.file.ReadAt(stored, 0); n > size || bytes.Contains(stored, []byte("plain")) {
		t.Errorf("the file has %d bytes, or plaintext", n)
	}
	if _, err := c.file.WriteAt(make([]byte, size), 0); err != nil {
		t.Fatal(err)
	}
	if _, ok := c.get(key(count - 1)); ok {
		t.Error("a damaged entry was returned")
	}
}
