package scrub

import (
	"log/slog"
	"slices"
	"testing"

	"loggia/fsm/command"
	"loggia/node/controller/controllertest"
	"loggia/node/data/stores"
	"loggia/testing/harness/faults"
	"loggia/testing/harness/fileio"
	"loggia/transfer/serve/servetest"
)

// publishModel stores a model as the disk of version n, without the chunks that the repository has.
func (r *harness) publishModel(n int, m servetest.Model) {
	upload := r.OpenUpload("b", 1<<30)
	r.Epoch, r.Live = upload.Upload.Claim.Epoch-1, stores.Refs(r.Row().Segments)
	before := len(r.Live)
	stored := r.WriteModel(m, r.Region.View())
	done := controllertest.Completion(upload, disk(n), stored.Root)
	done.Table = stored.Table
	done.Add = stores.Segments(r.Live[:len(r.Live)-before])
	r.Do(done)
	r.Do(&command.VersionPut{Version: controllertest.Version(n, "b")})
}

// Both the number of versions and their size grow. They share all but their first chunk, and lose their last.
func TestRepairIsLinear(t *testing.T) {
	var requests []int64
	fileio.Linear(t, 2, func(n int) fileio.Reads {
		r := newHarness(t)
		m := servetest.NewModel(0, n*2048)
		for i := 1; i <= n; i++ {
			m[0] = uint64(i) << 32
			r.publishModel(i, m)
		}
		tail := m[len(m)-1024:]
		for i, ref := range tail.Refs() {
			r.elsewhere[ref.ID] = tail[i : i+1].Bytes()
		}
		last, _, err := r.Region.View().Lookup(tail.Refs()[len(tail)-1].ID)
		r.Must(err)
		r.drop(r.Repo.Keys.Pack(last.Kind, last.Epoch, last.Pack))

		checker := r.checker(1)
		r.Now = r.Now.Add(day)
		before := r.Faults.Calls(faults.Any)
		reads := fileio.Count(t, func() { r.Must(checker.pass(t.Context(), r.Key, slog.New(slog.DiscardHandler))) })
		requests = append(requests, int64(r.Faults.Calls(faults.Any)-before))
		if c := r.Row().Checked; c.Repaired != int64(n) || slices.Contains(c.Damaged, last.Pack) {
			t.Errorf("of %d replicas: %+v", n, c)
		}
		return reads
	})
	if requests[1] > 4*requests[0] {
		t.Errorf("%v requests", requests)
	}
}
