package schema

import (
	"net/http"
	"strings"
	"testing"
)

// validSample is a body with every field of a kind, which Decode accepts.
func validSample(k Kind) Tree {
	body := sampleOf(kinds[k], 0)
	walk(kinds[k], place{}, func(p place) {
		switch f := p.field; {
		case f.shape == number:
			at(body, p.path)[f.name] = f.min
		case f.shape == anything:
			known := Tree{}
			for _, name := range f.values {
				known[name] = "x"
			}
			at(body, p.path)[f.name] = known
		}
	})
	return body
}

// upperNames puts every property name in upper case. The keys of dictionaries are data and stay.
func upperNames(v any) any {
	switch x := v.(type) {
	case map[string]any:
		out := Tree{}
		for name, member := range x {
			if name != "tags" && name != "advancedSettings" {
				member = upperNames(member)
			}
			out[strings.ToUpper(name)] = member
		}
		return out
	case []any:
		for i := range x {
			x[i] = upperNames(x[i])
		}
	}
	return v
}

// outcome is what a body gives when it creates a resource and when it replaces one.
func outcome(t *testing.T, k Kind, v Version, body any) string {
	t.Helper()
	in, err := Decode(k, v, []byte(show(body)))
	if err != nil {
		t.Fatalf("%s at %s: %v", k, v, err)
	}
	replaced := Merge(k, v, sampleOf(kinds[k], 1), in, http.MethodPut)
	err = CheckCreate(k, v, in)
	return show([]any{in, err, replaced})
}

func apiVersions(k Kind) map[Version]bool {
	versions := map[Version]bool{newest: true}
	walk(kinds[k], place{}, func(p place) { versions[p.since] = true })
	return versions
}

func TestEveryNameInUpperCase(t *testing.T) {
	for k := range kinds {
		for v := range apiVersions(k) {
			if got, want := outcome(t, k, v, upperNames(validSample(k))), outcome(t, k, v, validSample(k)); got != want {
				t.Errorf("%s at %s:\n got %s\nwant %s", k, v, got, want)
			}
		}
	}
}

func TestEveryOptionalStringEmpty(t *testing.T) {
	for k, fields := range kinds {
		blank, clean := validSample(k), validSample(k)
		walk(fields, place{}, func(p place) {
			if f := p.field; !f.required && (f.shape == text || f.shape == date || f.shape == choice) {
				at(blank, p.path)[f.name] = ""
				delete(at(clean, p.path), f.name)
			}
		})
		for v := range apiVersions(k) {
			if got, want := outcome(t, k, v, upperNames(clone(blank))), outcome(t, k, v, clean); got != want {
				t.Errorf("%s at %s:\n got %s\nwant %s", k, v, got, want)
			}
		}
	}
}

func TestEveryNameInTwoSpellings(t *testing.T) {
	for k, fields := range kinds {
		walk(fields, place{}, func(p place) {
			body := validSample(k)
			at(body, p.path)[strings.ToUpper(p.field.name)] = get(body, p.path)
			if _, err := Decode(k, newest, []byte(show(body))); err == nil || !strings.Contains(err.Error(), "same property") {
				t.Errorf("%s %v: got %v", k, p.path, err)
			}
		})
	}
}
