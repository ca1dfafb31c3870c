package localindex

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"loggia/transfer/index"
)

func TestFileThatBecomesCorruptInUseIsReplaced(t *testing.T) {
	g := newRig(t)
	refs := g.publishDistinct(5)
	l := g.open(refs)
	g.settle(l)
	l.Close()
	g.start(g.dir)
	l = g.open(refs)
	g.compare(l, idOf(0), nil) // verifies the file

	loc, _, err := g.plain[refs[0].ID].Lookup(idOf(40))
	g.must(err)
	b, err := os.ReadFile(g.Path(refs[0].ID))
	g.must(err)
	at := bytes.Index(b, loc.Pack[:])
	copy(b[at:], bytes.Repeat([]byte{0xff}, 64)) // the record of that pack
	g.must(os.WriteFile(g.Path(refs[0].ID), b, 0o600))

	if _, _, _, err := l.Find(idOf(40), nil); !errors.Is(err, ErrUnavailable) || errors.Is(err, index.ErrDamaged) || !l.Stale() {
		t.Errorf("the lookup gives %v, and the list is stale: %v", err, l.Stale())
	}
	g.compare(l, idOf(40), nil)
}
