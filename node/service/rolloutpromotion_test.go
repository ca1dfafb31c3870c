package service_test

import (
	"testing"
	"time"

	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
)

func (f *waveFleet) promote(all bool) (v1.WaveRollout, error) {
	return f.Hosts.PromoteRollout(f.Operator, f.stable, resource.Write{}, v1.RolloutPromotion{All: all})
}

func TestPromoteEndsOneSoak(t *testing.T) {
	withWaveFleet(t, 4, func(t *testing.T, f *waveFleet) {
		f.refused(gallery.ErrNotFound, "rollout")(f.promote(false))
		f.Must(f.start("canary=true,ring=none,100%", v1.WaveRolloutRequest{Soak: "1h"}))
		f.install(0)
		f.refused(gallery.ErrConflict, "wave 1 is still waiting for 1 of its hosts")(f.promote(true))
		f.install(1)
		f.expect("running: soaking 2", 2)
		f.Must(f.promote(false))
		events := f.Machine.View().RecentEvents()
		f.mentions(*events[len(events)-1], "channels/promote/action", "/images/i/channels/stable", "rollout of 3.0.0 promoted; wave 3")
		f.expect("running: done 2, skipped 0, running 2", 4)
		f.refused(gallery.ErrConflict, "wave 3 is still waiting")(f.promote(false))
		f.install(2, 3)
		elapse(59 * time.Minute)
		f.expect("running: done 2, skipped 0, soaking 2", 4)
		f.Must(f.promote(false))
		f.expect("completed", 4)
		f.refused(gallery.ErrConflict, "is completed")(f.promote(false))
	})
}

func TestPromoteAllStillAwaitsTheHosts(t *testing.T) {
	for want, finish := range map[string]func(*waveFleet){
		"completed": func(f *waveFleet) { f.install(5) },
		"halted":    func(f *waveFleet) { f.failCheck(5, "") },
	} {
		withWaveFleet(t, 6, func(t *testing.T, f *waveFleet) {
			f.Must(f.start("canary=true,50%,80%,100%", v1.WaveRolloutRequest{Soak: "1h"}))
			f.install(0, 1)
			f.Must(f.promote(true))
			f.install(2, 3, 4)
			f.expect("running: done 2, skipped 0, skipped 0, running 4", 6)
			finish(f)
			f.expect(want, 6)
		})
	}
}

func TestPromoteOverridesNothing(t *testing.T) {
	withWaveFleet(t, 3, func(t *testing.T, f *waveFleet) {
		refused := func(kind gallery.Kind, text string) {
			t.Helper()
			f.refused(kind, text)(f.promote(false))
			f.refused(kind, text)(f.promote(true))
		}
		f.Must(f.start("canary=true,100%", v1.WaveRolloutRequest{Soak: "1h"}))
		f.install(0, 1)
		f.stop(gallery.RolloutPaused)
		refused(gallery.ErrConflict, "it is paused")
		f.Must(f.resume(nil))
		f.Apply(&command.LockPut{Lock: gallery.Lock{Scope: f.image.Scope(), Name: "freeze", Level: "ReadOnly"}})
		refused(gallery.ErrLocked, "freeze")
		f.Apply(&command.LockDelete{Scope: f.image.Scope(), Name: "freeze"})
		f.expect("running: soaking 2", 2)

		f.resign()
		elapse(time.Second)
		f.failCheck(1, "")
		refused(gallery.ErrConflict, "1 of its hosts failed") // before a leader has counted it
		f.lead()
		f.expect("halted: halted 2", 2)
		f.install(1)
		refused(gallery.ErrConflict, "it is halted")
		f.expect("halted: halted 2", 2)
	})
}

func TestAnOutdatedPromotionEndsNoOtherSoak(t *testing.T) {
	withWaveFleet(t, 3, func(t *testing.T, f *waveFleet) {
		promotion := func() *command.RolloutPromote {
			return &command.RolloutPromote{Of: command.RolloutTarget{Image: f.image.Ref, Channel: "stable"}, Wave: 1,
				ID: f.Machine.View().Rollout(f.image.Ref, "stable").ID}
		}
		f.Must(f.start("canary=true,100%", v1.WaveRolloutRequest{Soak: "1h"}))
		ofTheFirst := promotion()
		f.Must(f.start("canary=true,100%", v1.WaveRolloutRequest{Soak: "1h", Supersede: true}))
		f.install(0, 1)
		f.refused(gallery.ErrConflict, "has changed")(f.try(ofTheFirst))
		f.Apply(promotion())
		f.refused(gallery.ErrConflict, "has changed")(f.try(promotion()))
		f.expect("running: done 2, running 1", 3)
	})
}
