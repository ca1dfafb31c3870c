package removal

import (
	"testing"

	"loggia/gallery"
)

func TestUncountedHostsGiveAWarning(t *testing.T) {
	for err, want := range map[error]int{nil: 0, gallery.ErrForbidden: 0, gallery.ErrUnavailable: 1} {
		p := Plan{Gallery: "g", Definitions: []Definition{{Name: "i", hostsErr: err}}}
		if got := p.Warnings(); len(got) != want {
			t.Errorf("%v: %v", err, got)
		}
	}
}
