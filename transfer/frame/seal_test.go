package frame_test

import (
	"bytes"
	"encoding/hex"
	"errors"
	"testing"

	"loggia/transfer/frame"
)

// sealedGolden is the example of docs/reference/formats/chunks.md, computed with another implementation of AES-GCM.
const sealedGolden = "4c674672" + "01010c00" + "010000000600000037000000" + "02" + "000102030405060708090a0b" +
	"e4a45435699c07a95712dc92664604bbb1036293907b"

func zeroKey(t testing.TB) *frame.Key {
	key, err := frame.NewKey(make([]byte, frame.KeySize))
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// Only the golden frame decodes. The seed corpus alters and truncates it at every byte.
func FuzzSealedFrame(f *testing.F) {
	golden, _ := hex.DecodeString(sealedGolden)
	f.Add(golden)
	for i := range golden {
		changed := bytes.Clone(golden)
		changed[i] ^= 1
		f.Add(changed)
		f.Add(golden[:i])
	}
	key := zeroKey(f)
	f.Fuzz(func(t *testing.T, sealed []byte) {
		if bytes.Equal(sealed, golden) {
			if plain, err := frame.Decode(nil, sealed, frame.WithKey(nil, key)); string(plain) != "loggia" {
				t.Errorf("decoded %q, %v", plain, err)
			}
		} else if err := key.Unseal(sealed, func([]byte) error { return nil }); !errors.Is(err, frame.ErrCorrupt) {
			t.Errorf("got %v, want ErrCorrupt", err)
		}
	})
}

func TestSealRoundTripsWithFreshNonces(t *testing.T) {
	key, nonces := zeroKey(t), map[string]bool{}
	for _, size := range []int{1, 1, frame.MaxPlain} {
		stored, _, _ := frame.Encode(nil, make([]byte, size), nil)
		var back []byte
		err := key.Seal(stored, func(sealed []byte) error {
			h, _ := frame.ParseHeader(sealed)
			nonces[string(h.Nonce)] = true
			if _, err := frame.Decode(nil, sealed, nil); !errors.Is(err, frame.ErrTransform) {
				t.Errorf("without a key: %v", err)
			}
			return key.Unseal(sealed, func(b []byte) error { back = bytes.Clone(b); return nil })
		})
		if err != nil || !bytes.Equal(back, stored) {
			t.Errorf("%d bytes changed in a round trip: %v", size, err)
		}
	}
	if len(nonces) != 3 {
		t.Errorf("%d nonces for 3 frames", len(nonces))
	}
}
