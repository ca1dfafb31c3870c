package v1

import "testing"

func FuzzPosition(f *testing.F) {
	for _, seed := range []string{"none", "c:1:2", "", ":1:2", "c:1", "c:1:2:3", "c:-1:2", "a\nb:1:2", "c:1:18446744073709551616"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var p, again Position
		if p.UnmarshalText([]byte(text)) != nil {
			return
		}
		if err := again.UnmarshalText([]byte(p.String())); err != nil || again != p || !p.Includes(p) {
			t.Errorf("%q is %v, and then %v: %v", text, p, again, err)
		}
	})
}
