package codec

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// dictionaryRoundTrip checks the encoder against the zstd library's decoder, and returns the compressed size.
func dictionaryRoundTrip(t *testing.T, e *DictionaryEncoder, d *DictionaryDecoder, src, dictionary []byte) int {
	t.Helper()
	out, err := e.Compress([]byte("x"), src, dictionary)
	if err != nil || out[0] != 'x' || len(out)-1 > Bound(len(src)) {
		t.Fatalf("%d bytes for %d: %v", len(out), len(src), err)
	}
	got, err := d.Decompress(make([]byte, 0, len(src)), out[1:], dictionary)
	if err != nil || !bytes.Equal(got, src) {
		t.Fatalf("%d bytes with a dictionary of %d do not come back: %v", len(src), len(dictionary), err)
	}
	return len(out) - 1
}

func randomSymbols(r *rand.Rand, n, alphabet int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(r.IntN(alphabet))
	}
	return b
}

// mixture returns literals and copies, of the dictionary and of itself, whose lengths have up to lengthBits bits.
func mixture(r *rand.Rand, dictionary []byte, n, lengthBits, alphabet int) []byte {
	b := slices.Clone(dictionary)
	for len(b) < len(dictionary)+n {
		b = append(b, randomSymbols(r, r.IntN(1<<r.IntN(lengthBits+1)), alphabet)...)
		from := r.IntN(len(b))
		for i := range 1 + r.IntN(1<<r.IntN(lengthBits+1)) {
			b = append(b, b[from+i])
		}
	}
	return b[len(dictionary):][:n]
}

func TestDictionaryRoundTrip(t *testing.T) {
	var e DictionaryEncoder
	var d DictionaryDecoder
	r := rand.New(rand.NewPCG(1, 2))
	base := randomSymbols(r, 1536<<10, 256)
	edited := slices.Clone(base[:1<<20])
	for i := 0; i < len(edited); i += 1000 {
		edited[i]++
	}
	var text []byte
	for len(text) < 300<<10 {
		text = fmt.Appendf(text, "line %d of the log\n", r.IntN(1000))
	}
	for name, test := range map[string]struct {
		src, dictionary []byte
		most            int
	}{
		"empty":      {nil, base[:8], 13},
		"one byte":   {[]byte{1}, base[:8], 14},
		"zeros":      {make([]byte, MaxPlain), make([]byte, 8), 2000},
		"unrelated":  {base[1<<20:], base[:1<<20], 512<<10 + 30},
		"far copy":   {base[3 : 1<<20], base, 500},
		"edited":     {edited, base, 6000},
		"text":       {text, base[:8], len(text) / 5},
		"few values": {randomSymbols(r, maxBlock+1, 16), base[:8], maxBlock * 6 / 10},
	} {
		if size := dictionaryRoundTrip(t, &e, &d, test.src, test.dictionary); size > test.most {
			t.Errorf("%s: %d bytes, want at most %d", name, size, test.most)
		}
	}
	for range 300 {
		alphabet := 1 << r.IntN(9)
		dictionary := randomSymbols(r, 8+r.IntN(1<<r.IntN(18)), alphabet)
		dictionaryRoundTrip(t, &e, &d, mixture(r, dictionary, r.IntN(1<<r.IntN(20)), 2+r.IntN(16), alphabet), dictionary)
	}
	for _, sizes := range [][2]int{{1, 7}, {1, MaxPlain + 1}, {MaxPlain + 1, 8}} {
		if _, err := e.Compress(nil, make([]byte, sizes[0]), make([]byte, sizes[1])); err == nil {
			t.Errorf("an input and a dictionary of %v bytes were accepted", sizes)
		}
	}
}

// The number of sequences takes 1, 2 or 3 bytes.
func TestBlockSequenceCounts(t *testing.T) {
	var w blockWriter
	var d DictionaryDecoder
	for _, n := range []int{0x7f, 0x80, 0x7eff, 0x7f00, maxBlock / 4} {
		src := make([]byte, 4*n)
		out := w.append(appendUint([]byte(frameStart), uint64(len(src)), 4), src, slices.Repeat([]sequence{{0, 4, 5}}, n), true)
		got, err := d.Decompress(make([]byte, 0, len(src)), out, make([]byte, 8))
		if err != nil || !bytes.Equal(got, src) || len(out) >= len(src) {
			t.Errorf("%d sequences in %d bytes: %v", n, len(out), err)
		}
	}
}

func FuzzDictionaryRoundTrip(f *testing.F) {
	f.Add([]byte("the base of a delta, the base of a disk"), []byte("a delta needs the base of a disk"), uint64(0))
	var e DictionaryEncoder
	var d DictionaryDecoder
	f.Fuzz(func(t *testing.T, src, dictionary []byte, seed uint64) {
		r := rand.New(rand.NewPCG(seed, 0))
		dictionary = append(make([]byte, 8), dictionary...)
		src = slices.Concat(src, mixture(r, dictionary, r.IntN(1<<r.IntN(19)), 2+r.IntN(16), 1<<r.IntN(9)))
		dictionaryRoundTrip(t, &e, &d, src, dictionary)
	})
}
