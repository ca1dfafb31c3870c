package digest

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"loggia/testing/harness/seeded"
)

func noise(r *rand.Rand, n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(r.Uint32())
	}
	return b
}

// checkSums compares each kernel that this CPU supports with crypto/sha256.
func checkSums(t *testing.T, messages [][]byte) {
	t.Helper()
	want := make([]Digest, len(messages))
	for i, m := range messages {
		want[i] = sha256.Sum256(m)
	}
	for _, k := range supportedKernels() {
		out := make([]Digest, len(messages))
		k.sums(out, messages)
		for i, m := range messages {
			if out[i] != want[i] {
				t.Fatalf("%s: message %d of %d, with %d bytes: got %s, want %s", k.name, i, len(messages), len(m), out[i], want[i])
			}
		}
	}
}

// checkStreams is like checkSums for streams that start with the prefixes and continue with all parts.
func checkStreams(t *testing.T, prefixes [][]byte, parts ...[]byte) {
	t.Helper()
	for _, k := range supportedKernels() {
		var streams []*Stream
		for _, prefix := range prefixes {
			streams = append(streams, NewStream(prefix))
		}
		for _, part := range parts {
			k.writeAll(streams, part)
		}
		for i, s := range streams {
			if want := Digest(sha256.Sum256(slices.Concat(prefixes[i], slices.Concat(parts...)))); s.Sum() != want {
				t.Fatalf("%s: stream %d of %d, with %d bytes: got %s, want %s", k.name, i, len(streams), s.length, s.Sum(), want)
			}
		}
	}
}

func TestSumsOfEveryLength(t *testing.T) {
	t.Logf("kernels: %v", KernelNames())
	r := seeded.Rand(t)
	b := noise(r, 4*blockSize+1)
	for n := range b {
		checkSums(t, [][]byte{b[:n]})
		checkSums(t, [][]byte{b[1 : 1+n], b[:len(b)-1-n]}) // at odd addresses
		checkSums(t, slices.Repeat([][]byte{b[:n]}, maxLanes))
		// The other lanes end at each stage of this message, which crypto/sha256 then takes over.
		for other := 0; other < len(b); other += blockSize / 2 {
			checkSums(t, [][]byte{b[:n], b[1:][:other], b[1:][:other]})
		}
	}
	for n := range 2 * blockSize { // all these lengths in one call
		many := make([][]byte, n)
		for i := range many {
			many[i] = b[i : i+i*n%len(b[i:])]
		}
		checkSums(t, many)
	}
	checkSums(t, nil)
}

func TestSumsOfMany(t *testing.T) {
	r := seeded.Rand(t)
	b := noise(r, 5*maxBlocks*blockSize/2)
	for range 100 {
		messages := make([][]byte, r.IntN(60))
		for i := range messages {
			from := r.IntN(len(b))
			to := min(len(b), from+[]int{0, 64, 1000, 20_000}[r.IntN(4)]+r.IntN(130))
			messages[i] = b[from:to]
		}
		if r.IntN(20) == 0 {
			messages = append(messages, b)
		}
		checkSums(t, messages)
	}
}

func TestStreams(t *testing.T) {
	r := seeded.Rand(t)
	b := noise(r, 5*maxBlocks*blockSize/2)
	for n := range 5 * blockSize {
		prefixes := make([][]byte, n%(maxLanes+4))
		for i := range prefixes {
			prefixes[i] = b[i:][:r.IntN(2*blockSize)]
		}
		checkStreams(t, prefixes, b[1:][:n], b[n:][:r.IntN(1000)])
	}
	checkStreams(t, [][]byte{nil, b[:1], b[:blockSize-1]}, b, b[3:])
}

// TestVectors are those of FIPS 180-4 and of NIST's examples.
func TestVectors(t *testing.T) {
	million := make([]byte, 1_000_000)
	for i := range million {
		million[i] = 'a'
	}
	messages := [][]byte{nil, []byte("abc"), []byte("abcdbcdecdefdefgefghfghighijhijkijkljklmklmnlmnomnopnopq"), million}
	messages = slices.Repeat(messages, 3) // enough for every kernel
	checkSums(t, messages)
	out := make([]Digest, len(messages))
	Sums(out, messages)
	for i, want := range []string{
		"e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855",
		"ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad",
		"248d6a61d20638b8e5c026930c3e6039a33ce45964ff2167f6ecedd419db06c1",
		"cdc76e5c9914fb9281a1c7e284d73e67f1809a48a497200e046d39ccc7112cd0",
	} {
		if out[i].String() != want {
			t.Errorf("vector %d: got %s, want %s", i, out[i], want)
		}
	}
}

func FuzzSums(f *testing.F) {
	f.Add([]byte("abc"), uint16(1), uint16(2))
	f.Add(make([]byte, 300), uint16(64), uint16(183))
	f.Fuzz(func(t *testing.T, b []byte, i, j uint16) {
		m, n := min(int(i), len(b)), min(int(j), len(b))
		few := [][]byte{b[:m], b[m:], b[:n], b[min(m, n):max(m, n)]}
		checkSums(t, few)
		checkSums(t, slices.Concat(few, few, few, few, few))
		checkStreams(t, few, few...)
	})
}

// BenchmarkSums hashes the chunks of a frame with each kernel.
func BenchmarkSums(b *testing.B) {
	r := rand.New(rand.NewPCG(1, 2))
	var chunks [][]byte
	for data := noise(r, 512<<10); len(data) > 0; {
		n := min(len(data), 16<<10+int(r.ExpFloat64()*(8<<10)))
		chunks = append(chunks, data[:n])
		data = data[n:]
	}
	benchmarkKernels(b, chunks)
}

// BenchmarkLanes shows from how many equal messages on a kernel is faster than crypto/sha256.
func BenchmarkLanes(b *testing.B) {
	for _, n := range []int{2, 3, maxLanes} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			benchmarkKernels(b, slices.Collect(slices.Chunk(make([]byte, n*24_000), 24_000)))
		})
	}
}

func benchmarkKernels(b *testing.B, messages [][]byte) {
	out := make([]Digest, len(messages))
	for _, k := range supportedKernels() {
		b.Run(k.name, func(b *testing.B) {
			b.SetBytes(int64(len(slices.Concat(messages...))))
			for b.Loop() {
				k.sums(out, messages)
			}
		})
	}
}
