package armid

import "testing"

func FuzzParseShared(f *testing.F) {
	for id, want := range map[string]bool{
		"/sharedgalleries/u": true, "/CommunityGalleries/u/images/i/": true, "/SharedGalleries/u/Images/i/Versions/latest": true,
		"/": false, "/SharedGalleries": false, "/SharedGalleries/u/Images": false, "/SharedGalleries/u/applications/a": false,
		"/subscriptions/s": false, "/SharedGalleries/u/Images/i/Versions/1.0.0/more/x": false,
	} {
		if _, ok := ParseShared(id); ok != want {
			f.Errorf("%s: got %v", id, ok)
		}
		f.Add(id)
	}
	f.Fuzz(func(t *testing.T, id string) {
		if ref, ok := ParseShared(id); ok {
			if again, ok := ParseShared(ref.ID()); !ok || again != ref {
				t.Errorf("%q: parsed as %+v, then as %+v", id, ref, again)
			}
		}
	})
}
