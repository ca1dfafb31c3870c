package textinput

import (
	"strconv"
	"testing"
)

func TestParseBool(t *testing.T) {
	for text, want := range map[string]bool{"true": true, "Yes": true, " ON\r": true, "0": false, "off": false} {
		if got, err := ParseBool(text); err != nil || got != want {
			t.Errorf("%q: got %t and error %v", text, got, err)
		}
	}
	if _, err := ParseBool("maybe"); err == nil {
		t.Error("maybe is accepted")
	}
}

// Values that the standard library accepts keep their meaning.
func FuzzValues(f *testing.F) {
	for _, seed := range []string{"T", "False", "402653184", "1.5 GiB", "-1", "NaN", "9999PiB"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		value, err := ParseBool(text)
		if want, invalid := strconv.ParseBool(text); invalid == nil && (err != nil || value != want) {
			t.Errorf("%q: got %t and error %v", text, value, err)
		}
		size, err := ParseBytes(text)
		if want, invalid := strconv.ParseUint(text, 10, 53); size < 0 || invalid == nil && (err != nil || size != int64(want)) {
			t.Errorf("%q: got %d bytes and error %v", text, size, err)
		}
	})
}
