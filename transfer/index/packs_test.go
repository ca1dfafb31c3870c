package index

import (
	"reflect"
	"testing"

	"loggia/testing/harness/seeded"
	"loggia/transfer/pack"
)

func TestPacksReadsInLargeParts(t *testing.T) {
	r := seeded.Rand(t)
	var want []listed
	for chunks := 0; chunks*chunkSize < 3*readAhead; {
		p := randomPack(r, uint64(len(want)))
		want = append(want, p)
		chunks += p.dir.Chunks()
	}
	s := write(t, 0, want...)[0]
	counted := &reads{ReaderAt: s.r}
	s.r = counted

	var got []listed
	err := s.Packs(func(p Pack, dir *pack.Directory) error {
		got = append(got, listed{p, dir})
		return nil
	})
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%d packs differ from the %d that were written: %v", len(got), len(want), err)
	}
	if most := 4 + int(s.Size()/readAhead); counted.n > most {
		t.Errorf("%d reads for %d bytes, want at most %d", counted.n, s.Size(), most)
	}
}
