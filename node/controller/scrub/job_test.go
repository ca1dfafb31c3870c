package scrub

import (
	"testing"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/node/controller/controllertest"
)

// A lost bucket gives a finding for each pack, and reports of damage raise the epoch meanwhile.
func TestFindingsDoNotCompareAllSegments(t *testing.T) {
	var allocations []float64
	for _, segments := range []int{1, command.MaxSegmentChange} {
		r := newHarness(t)
		upload := r.OpenUpload("b", 1<<20)
		done := controllertest.Completion(upload, disk(1), digest.Digest{1})
		done.Add = nil
		for i := range segments {
			done.Add = append(done.Add, gallery.Segment{Epoch: upload.Upload.Claim.Epoch, ID: digest.Digest{2, byte(i)}})
		}
		r.Do(done)
		before, j := r.Row(), newJob(r.checker(1), r.Key, r.Repo, nil)
		r.Do(&command.RepositoryDoubt{Repository: r.Key})
		allocations = append(allocations, testing.AllocsPerRun(100, func() {
			if j.movedSince(before) {
				t.Error("nothing has left the repository")
			}
		}))

		claim := r.Do(&command.RepositoryClaim{Repository: r.Key, Node: node(1), Lease: lease}).Value.(*gallery.Repository).Claim
		r.Do(&command.RepositoryCompact{Repository: r.Key, Claim: claim.Epoch, Epoch: r.Row().Epoch, Remove: []digest.Digest{{2}}})
		if !j.movedSince(before) {
			t.Error("the removal of a segment was not noticed")
		}
	}
	if allocations[1] > allocations[0] {
		t.Errorf("%v allocations for each finding", allocations)
	}
}
