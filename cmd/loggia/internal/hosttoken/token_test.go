package hosttoken

import (
	"reflect"
	"strings"
	"testing"
)

var sample = Token{Secret: "s", Scope: []string{"g"}, Addresses: []string{"https://a.test"}, ClusterCAs: "a\n", OtherCAs: "b\n"}

func TestParse(t *testing.T) {
	text := sample.Format()
	for _, saved := range []string{text, `"` + text + "\" \r\n", "\n " + text[:40] + "\r\n\u00a0" + text[40:]} {
		if got, err := Parse([]byte(saved)); err != nil || !reflect.DeepEqual(got, sample) {
			t.Errorf("%q: got %v, %v", saved, got, err)
		}
	}
	for saved, want := range map[string]string{"": "begins with", text + "\n" + text: "only one", "loggia1.x": "of a node",
		prefix: "damaged", text[:len(text)-4]: "damaged", text[:30] + "----" + text[34:]: "damaged"} {
		if _, err := Parse([]byte(saved)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", saved, err, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(sample.Format()))
	f.Fuzz(func(t *testing.T, text []byte) {
		if token, err := Parse(text); err == nil {
			if again, err := Parse([]byte(token.Format())); err != nil || !reflect.DeepEqual(again, token) {
				t.Errorf("%v became %v, %v", token, again, err)
			}
		}
	})
}
