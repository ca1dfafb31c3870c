package replication

import (
	"testing"
	"testing/synctest"
	"time"

	"loggia/fsm/command"
	"loggia/internal/digest"
	"loggia/node/controller/controllertest"
)

// The source of the harness keeps jobs busy, and sends nothing to a measurement.
func TestSilentMeasurementHoldsNothingBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newHarness(t, 1)
		defer r.stop()
		for n := 1; n <= 20; n++ {
			upload := controllertest.Completion(r.OpenUpload("a", 1<<20), disk(n), digest.Of([]byte{byte(n)}))
			upload.Data, upload.Stored = 1<<20, 1<<20
			r.Do(upload)
			r.Do(&command.VersionPut{Version: controllertest.Version(n, "a")})
		}
		for n := 1; n <= 20; n++ { // a backfill
			r.Do(&command.VersionPut{Version: r.version(n, "")})
			time.Sleep(time.Second)
		}
		r.start(1)
		time.Sleep(stallTime / 2)
		r.wantClaims(1, 1)
		if open := r.openRequests.Load(); open != 2 {
			t.Errorf("%d requests, want one of the job and one to measure the next replica", open)
		}
		time.Sleep(stallTime)
		r.wantClaims(1, 1, 2)
	})
}

func TestFailedMeasurementOfAReleaseIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newHarness(t, 1)
		defer r.stop()
		r.start(1)
		publish := func(n int) {
			upload := controllertest.Completion(r.OpenUpload("a", 1<<20), disk(n), digest.Of([]byte{byte(n)}))
			upload.Data, upload.Stored = 1<<20, 1<<20
			r.Do(upload)
			r.Do(&command.VersionPut{Version: r.version(n, "")})
		}
		for n := 1; n <= linkSlots; n++ {
			publish(n)
			time.Sleep(2 * stallTime)
		}

		publish(linkSlots + 1)
		wantMeasurements := func(during time.Duration, want int64) {
			t.Helper()
			time.Sleep(during / 2)
			if got := r.openRequests.Load() - linkSlots; got != want {
				t.Fatalf("%d measurements in a period of %v, want %d", got, during, want)
			}
			time.Sleep(during / 2)
		}
		for delay := time.Second; delay < unmeasurableTime; delay *= 2 {
			wantMeasurements(stallTime, 1)
			wantMeasurements(delay, 0)
		}
	})
}

func TestBacklogOfSmallDisksIsNotMeasured(t *testing.T) {
	for stored, want := range map[int64]int{smallDiskBytes - 1: 0, smallDiskBytes: linkSlots} {
		synctest.Test(t, func(t *testing.T) {
			r := newHarness(t, 1)
			defer r.stop()
			for n := 1; n <= 10; n++ {
				upload := controllertest.Completion(r.OpenUpload("a", 1<<20), disk(n), digest.Of([]byte{byte(n)}))
				upload.Data, upload.Stored = 1<<20, stored
				r.Do(upload)
				r.Do(&command.VersionPut{Version: r.version(n, "")})
				time.Sleep(time.Second)
			}
			r.start(1)
			time.Sleep(stallTime / 2)

			l := r.loops[0]
			l.mu.Lock()
			defer l.mu.Unlock()
			if got := int(r.openRequests.Load()) - len(l.jobs); got != want || len(l.jobs) == 0 {
				t.Errorf("disks of %d bytes: %d measurements beside %d jobs, want %d", stored, got, len(l.jobs), want)
			}
		})
	}
}
