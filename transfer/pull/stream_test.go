package pull

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"loggia/transfer/chunk"
)

func TestStream(t *testing.T) {
	g := scaledRig(t, 24<<20, 40<<20) // more data than one window
	var whole, partial bytes.Buffer
	p, err := Stream(t.Context(), newNode(g.g, g.d), &whole, g.options())
	if err := errors.Join(err, os.WriteFile(g.out, whole.Bytes(), 0o600)); err != nil || p.Done() != p.Total {
		t.Fatalf("%+v, %v", p, err)
	}
	g.check()

	damaged := newNode(g.g, g.d)
	damaged.alter = func(n int, stored []byte, refs []chunk.Ref, pass func([]byte, []chunk.Ref) error) error {
		if n > 2 {
			stored = stored[:len(stored)/2]
		}
		return pass(stored, refs)
	}
	_, err = Stream(t.Context(), damaged, &partial, g.options())
	if !errors.Is(err, ErrVerification) || !bytes.HasPrefix(whole.Bytes(), partial.Bytes()) {
		t.Errorf("damaged source: wrote %d bytes, %v; want only verified bytes and an error", partial.Len(), err)
	}
}
