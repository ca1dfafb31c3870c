package template

import (
	"encoding/base32"
	"encoding/binary"
	"math/bits"
	"strings"

	"github.com/google/uuid"
)

// Both hashes give the same results as on Azure, because resource names depend on them.

var guidNamespace = uuid.MustParse("11fb06fb-712d-4ddd-98c7-e71bbd588830")

func guid(text string) string { return uuid.NewSHA1(guidNamespace, []byte(text)).String() }

// uniqueString is a two-lane variant of MurmurHash3's x86 128-bit hash, in base32.
func uniqueString(text string) string {
	const c1, c2 = 0x239b961b, 0xab0e9789
	var low, high uint32
	for rest := text; rest != ""; {
		var block [8]byte
		n := copy(block[:], rest)
		rest = rest[n:]
		low ^= bits.RotateLeft32(binary.LittleEndian.Uint32(block[:4])*c1, 15) * c2
		if n == len(block) {
			low = (bits.RotateLeft32(low, 19)+high)*5 + 0x561ccd1b
		}
		high ^= bits.RotateLeft32(binary.LittleEndian.Uint32(block[4:])*c2, 17) * c1
		if n == len(block) {
			high = (bits.RotateLeft32(high, 13)+low)*5 + 0x0bcaa747
		}
	}
	low, high = low^uint32(len(text)), high^uint32(len(text))
	low, high = avalanche(low+high), avalanche(low+2*high)
	sum := binary.BigEndian.AppendUint64(nil, uint64(low+2*high)<<32|uint64(low+high))
	return strings.ToLower(base32.StdEncoding.EncodeToString(sum)[:13])
}

func avalanche(h uint32) uint32 {
	h = (h ^ h>>16) * 0x85ebca6b
	h = (h ^ h>>13) * 0xc2b2ae35
	return h ^ h>>16
}
