package sample

import (
	"testing"

	"loggia/transfer/chunk"
)

func TestPickerSpreadsItsPoints(t *testing.T) {
	for _, c := range []struct{ spans, chunks, wantSpans, wantPoints int }{{0, 0, 0, 0}, {1, 3, 1, 3}, {1, 200, 1, 32}, {50, 200, 8, 32}} {
		var picker Picker
		for span := range c.spans {
			for i := range 2 * c.chunks { // each chunk twice
				picker.Add(int64(span), chunk.Hash([]byte{byte(span), byte(i / 2)}))
			}
		}
		s, spans, points := picker.Sample(), map[int64]bool{}, map[Point]bool{}
		for _, p := range s {
			spans[p.Span], points[p] = true, true
		}
		if len(spans) != c.wantSpans || len(points) != c.wantPoints || len(s) != c.wantPoints {
			t.Errorf("%+v: got %v", c, s)
		}
	}
}
