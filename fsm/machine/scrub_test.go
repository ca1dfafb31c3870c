package machine_test

import (
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
)

// Scrub reports accumulate cycles, repairs and the time of the last finding across passes.
func TestScrubReportsAccumulate(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a", "b")
	k := home(1)
	r.refuse(gallery.ErrStaleClaim, &command.RepositoryChecked{Repository: k, Claim: 7})
	claim := r.do(&command.RepositoryClaim{Repository: k, Node: node(1), Lease: lease, Checking: true}).Value.(*gallery.Repository).Claim.Epoch
	if !r.repository(k).Checking {
		t.Fatal("a scrub's lease is not marked as Checking")
	}
	began := r.now
	report := func(pass gallery.Check, wrapped bool) *gallery.Check {
		t.Helper()
		r.now = r.now.Add(time.Minute)
		pass.Began = began
		r.do(&command.RepositoryChecked{Repository: k, Claim: claim, Turn: pass, Wrapped: wrapped})
		return r.repository(k).Checked
	}
	got := report(gallery.Check{Cursor: 5, Repaired: 1, Found: gallery.CheckCounts{Lost: 2}}, false)
	bad := r.now
	if got.Claim != claim || !got.Round.Equal(began) || !got.Ended.Equal(bad) || !got.LastBad.Equal(bad) || !got.Whole.IsZero() || got.Repairs != 1 {
		t.Fatalf("the first report left %+v", got)
	}
	got = report(gallery.Check{Cursor: 0, Repaired: 2}, true)
	if got.Repaired != 3 || got.Repairs != 3 || got.Finished != 1 || !got.Whole.Equal(r.now) || !got.Round.Equal(r.now) || !got.LastBad.Equal(bad) {
		t.Fatalf("the report that ended the pass and the cycle left %+v", got)
	}
	epoch := r.repository(k).Epoch
	for _, tc := range []struct {
		damaged []digestID
		moves   bool
	}{{[]digestID{root(1)}, true}, {[]digestID{root(1)}, false}, {[]digestID{root(2), root(1)}, true}, {nil, false}} {
		report(gallery.Check{Damaged: tc.damaged}, false)
		now := r.repository(k).Epoch
		if moved := now > epoch; moved != tc.moves {
			t.Errorf("with %s the repository's epoch moved: %t", tc.damaged, moved)
		}
		epoch = now
	}
	r.do(&command.RepositoryRelease{Repository: k, Claim: claim})
	if row := r.repository(k); row.Checking || row.Checked == nil || row.Last != nil {
		t.Fatalf("the release left %+v", row)
	}
	whole := got.Whole
	claim = r.claimRepository(k, 1)
	if r.repository(k).Checking {
		t.Fatal("a garbage collection's lease is marked as Checking")
	}
	got = report(gallery.Check{Cursor: 9, Repaired: 1}, false)
	if got.Repaired != 1 || got.Repairs != 4 || !got.Whole.Equal(whole) {
		t.Fatalf("the next pass left %+v", got)
	}
	r.now = r.now.Add(lease)
	r.do(&command.ExpireClaims{})
	if row := r.repository(k); row.Claim != nil || row.Checking || row.Checked.Cursor != 9 {
		t.Fatalf("the expired claim left %+v", row)
	}
}
