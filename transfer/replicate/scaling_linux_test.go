package replicate

import (
	"testing"
	"testing/synctest"

	"loggia/testing/harness/faults"
	"loggia/testing/harness/fileio"
	"loggia/transfer/serve/servetest"
)

// A replication and the publish of a rebuild cost the same beside few and many segments of other disks.
func TestTransfersIgnoreTheSizeOfTheIndex(t *testing.T) {
	random := servetest.Random(t)
	disk := servetest.Solid(random, 2<<20)
	rebuild := servetest.Change(random, disk, 20)
	type cost struct{ reads, requests int64 }
	costs := map[string][]cost{}

	for _, segments := range []int{40, 160} {
		synctest.Test(t, func(t *testing.T) {
			store := faults.New(servetest.Memory())
			from, to := servetest.New(t, servetest.Memory()), servetest.New(t, store)
			first := from.Publish(disk, servetest.Params())
			for i := range segments {
				to.WriteModel(servetest.NewModel(uint32(i), 512), nil)
			}
			view := to.View()
			measure := func(job string, run func()) {
				synctest.Wait() // for the lookup table
				before := store.Calls(faults.Any)
				reads := fileio.Count(t, run)
				costs[job] = append(costs[job], cost{reads.Calls, int64(store.Calls(faults.Any) - before)})
			}

			o := optionsFor(t, to, first, &progressChecker{t: t}, newRegionSource("a", from, to))
			measure("replication", func() {
				out := to.Writer(view)
				if err := Run(t.Context(), NewTarget(view, out), o); err != nil {
					t.Fatal(err)
				}
				to.Finish(out, first)
			})
			measure("rebuild", func() { to.Publish(rebuild, servetest.Params(), first.Root) })
		})
	}

	for job, c := range costs {
		t.Logf("%s: %+v", job, c)
		if small, large := c[0], c[1]; 2*large.reads > 3*small.reads || 2*large.requests > 3*small.requests {
			t.Errorf("%s: %+v beside few segments, and %+v beside 4 times as many", job, small, large)
		}
	}
}
