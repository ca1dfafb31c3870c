package gallery

import "testing"

func FuzzHostSwitch(f *testing.F) {
	f.Add("prod/debian/stable", "directory", "1.0.0", "1.0.1")
	f.Add("shared:prod/debian/latest", "", HeldUnknown, HeldNone)
	f.Add("a/b/c from 1.0.0 to 2.0.0 (x)", "x y", "1.0", "")
	f.Fuzz(func(t *testing.T, follow, driver, from, to string) {
		s := HostSwitch{Follow: follow, Driver: driver, From: from, To: to}
		got, err := ParseHostSwitch(s.String())
		if s.Valid() != (err == nil) || err == nil && got != s {
			t.Errorf("%+v, valid: %v, was read as %+v, %v", s, s.Valid(), got, err)
		}
	})
}
