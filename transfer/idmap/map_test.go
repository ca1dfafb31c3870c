package idmap

import (
	"encoding/binary"
	"testing"

	"loggia/testing/harness/seeded"
	"loggia/transfer/chunk"
)

func numbered(n uint64) chunk.ID { return chunk.Hash(binary.LittleEndian.AppendUint64(nil, n)) }

// The same operations on a Map and a built-in map give the same results, for both few and many keys.
func TestMapAgreesWithABuiltInOne(t *testing.T) {
	r := seeded.Rand(t)
	for _, keys := range []uint64{3, 40, 20_000} {
		for _, m := range []*Map[uint64]{{}, Make[uint64](int(keys) / 2)} {
			want := map[chunk.ID]uint64{}
			for range 100_000 {
				key, v := numbered(r.Uint64N(keys)), r.Uint64()
				switch r.IntN(5) {
				case 0, 1:
					m.Set(key, v)
					want[key] = v
				case 2:
					m.Delete(key)
					delete(want, key)
				default:
					got, ok := m.Get(key)
					if w, there := want[key]; ok != there || got != w || m.Has(key) != there {
						t.Fatalf("Get = %d, %v, want %d, %v", got, ok, w, there)
					}
				}
				if m.Len() != len(want) {
					t.Fatalf("%d entries, want %d", m.Len(), len(want))
				}
			}
			all := 0
			for key, v := range m.All() {
				if w, there := want[key]; !there || v != w {
					t.Fatalf("All shows %s: %d, want %d, %v", key.Short(), v, w, there)
				}
				all++
			}
			if all != len(want) {
				t.Fatalf("All shows %d of %d entries", all, len(want))
			}
			m.Clear()
			if _, ok := m.Get(numbered(1)); ok || m.Len() != 0 {
				t.Fatalf("%d entries after Clear", m.Len())
			}
			if p := m.Place(numbered(1)); *p != 0 {
				t.Fatalf("a new entry after Clear is %d", *p)
			}
		}
	}
}

// Colliding ids stay distinct, and remain reachable after one of them is deleted. Probing wraps around at the last
// slot.
func TestMapWithEqualHashes(t *testing.T) {
	for _, first := range []uint64{0, 1<<64 - 1} {
		var m Map[uint64]
		key := func(n uint64) (d chunk.ID) { // the same first eight bytes
			binary.LittleEndian.PutUint64(d[:], first)
			binary.LittleEndian.PutUint64(d[8:], n)
			return d
		}
		for n := range uint64(10) {
			m.Set(key(n), n)
		}
		for gone := range uint64(10) {
			m.Delete(key(gone))
			m.Delete(key(gone))
			for n := range uint64(10) {
				if v, ok := m.Get(key(n)); ok != (n > gone) || ok && v != n {
					t.Fatalf("after %d entries were deleted, %d is %d, %v", gone+1, n, v, ok)
				}
			}
		}
	}
}

func TestEmptyMap(t *testing.T) {
	for _, m := range []*Map[int]{{}, Make[int](0)} {
		m.Delete(numbered(1))
		m.Clear()
		for range m.All() {
			t.Error("an empty map has an entry")
		}
		if m.Has(numbered(1)) || m.Has(chunk.ID{}) || m.Len() != 0 {
			t.Error("an empty map has something")
		}
		m.Set(chunk.ID{}, 7)
		if v, ok := m.Get(chunk.ID{}); v != 7 || !ok {
			t.Errorf("the zero id has %d, %v", v, ok)
		}
	}
}

// BenchmarkMap compares Map with a built-in map by inserting and looking up the chunks of a 1.2 GB disk.
func BenchmarkMap(b *testing.B) {
	ids := make([]chunk.ID, 47_000)
	for i := range ids {
		ids[i] = numbered(uint64(i))
	}
	b.Run("built-in", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			m := map[chunk.ID]uint64{}
			for i, id := range ids {
				m[id] = uint64(i)
			}
			for i, id := range ids {
				if m[id] != uint64(i) {
					b.Fatal(i)
				}
			}
		}
	})
	b.Run("Map", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			var m Map[uint64]
			for i, id := range ids {
				m.Set(id, uint64(i))
			}
			for i, id := range ids {
				if v, _ := m.Get(id); v != uint64(i) {
					b.Fatal(i)
				}
			}
		}
	})
}
