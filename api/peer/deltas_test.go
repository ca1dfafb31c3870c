package peer

import (
	"net/http"
	"slices"
	"testing"
)

func FuzzReadBase(f *testing.F) {
	for _, spans := range []string{"0:3", "7:1,2:2", "", "1:2", "1:4", "-1:3", "1:2147483647", "1:0,1:3"} {
		f.Add(spans, uint16(3))
	}
	f.Fuzz(func(t *testing.T, spans string, wanted uint16) {
		base := readBase(http.Header{baseHeader: {"disk"}, spansHeader: {spans}}, int(wanted))
		if base == nil || wanted == 0 {
			return
		}
		if len(base.Spans) != int(wanted) || slices.Min(base.Spans) < 0 {
			t.Fatalf("%q for %d chunks gives %v", spans, wanted, base.Spans)
		}
		header := http.Header{}
		base.addTo(header)
		again := readBase(header, int(wanted))
		if again == nil || wanted <= maxSpanRuns && !slices.Equal(again.Spans, base.Spans) {
			t.Fatalf("%v became %v", base, again)
		}
	})
}
