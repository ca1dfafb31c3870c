package hostreport

import "testing"

func TestEncodingsAreFixed(t *testing.T) {
	for got, want := range map[string]string{
		Content(""):                        "",
		Content("abc"):                     "ba7816bf8f01cfea",
		Shorten("short", 15):               "short",
		Shorten("ääääää middle final", 15): "ää ... final",
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
