package agent

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"loggia/agent/driver"
	v1 "loggia/api/v1"
	"loggia/gallery"
)

func fail(err error) func(context.Context) error { return func(context.Context) error { return err } }

var errBroken = errors.New("broken")

func TestReleaseRollbackRevokeAndUndo(t *testing.T) {
	test(t, func(h *host) {
		h.start()
		h.wantReport("current= target= held=[]", "")
		for _, step := range []struct {
			change          func()
			listing, report string
		}{
			{func() { h.release("1.0.0") }, "1.0.0*", "current=1.0.0 target= held=[1.0.0]"},
			{func() { h.release("2.0.0") }, "1.0.0 2.0.0*", "current=2.0.0 target= held=[2.0.0 1.0.0]"},
			{func() { h.move(stable, "1.0.0") }, "1.0.0* 2.0.0", "current=1.0.0 target= held=[1.0.0 2.0.0]"},
			{func() { h.revoke("2.0.0", "") }, "1.0.0* 2.0.0(blocked)", "current=1.0.0 target= held=[1.0.0 2.0.0!]"},
			{func() { h.undo("2.0.0") }, "1.0.0 2.0.0*", "current=2.0.0 target= held=[2.0.0 1.0.0]"},
			{func() { h.revoke("2.0.0", "1.0.0") }, "1.0.0* 2.0.0(blocked)", "current=1.0.0 target= held=[1.0.0 2.0.0!]"},
			{func() { h.revoke("1.0.0", "") }, "1.0.0(blocked) 2.0.0(blocked)", "current= target= held=[1.0.0! 2.0.0!]"},
		} {
			step.change()
			h.settle()
			h.want(step.listing)
			h.wantReport(step.report, "")
		}
		h.wantCalls("download", 2)
		h.wantCalls(`seed "1.0.0" for 2.0.0`, 1)
		if files := h.downloads(); !slices.Equal(files, []string{"2.0.0"}) {
			t.Errorf("the downloads are %q, want only the last", files)
		}
	})
}

func TestIdleAgentIsQuiet(t *testing.T) {
	test(t, func(h *host) {
		h.release("1.0.0")
		h.start()
		inspections := h.count("inspect")
		for range 5 { // of other images
			h.change(func() { h.requests = 0 })
			h.settle()
		}
		h.wantCalls("inspect", inspections)
		h.sleep(time.Hour)
		h.change(func() {
			if h.requests > 110 {
				t.Errorf("%d requests in an hour", h.requests)
			}
		})
	})
}

func TestChangesWhileOffline(t *testing.T) {
	for _, refusal := range []error{gallery.ErrUnavailable, gallery.ErrUnauthenticated} {
		test(t, func(h *host) {
			h.install("1.0.0", "2.0.0", "3.0.0", "4.0.0")
			h.start()
			h.refuse(refusal)
			h.revoke("1.0.0", "")
			h.revoke("2.0.0", "")
			h.delete("2.0.0")
			h.delete("3.0.0")
			h.release("5.0.0")
			h.release("6.0.0")
			h.sleep(time.Hour)
			h.want("1.0.0 2.0.0 3.0.0 4.0.0*")
			h.refuse(nil)
			h.sleep(80 * time.Second)
			h.want("1.0.0(blocked) 2.0.0(blocked) 3.0.0 4.0.0 6.0.0*")
			if h.change(func() {}); len(h.errors) > 0 {
				t.Errorf("being offline was reported as a failure: %q", h.errors)
			}
		})
	}
}

func TestRefusalsKeepWhatIsThere(t *testing.T) {
	test(t, func(h *host) {
		h.install("1.0.0", "2.0.0")
		h.images[0].Keep = 1
		for refusal, text := range map[error]string{gallery.ErrUnauthenticated: "loggia host rotate", gallery.ErrForbidden: "",
			gallery.ErrNotFound: "NotFound", gallery.ErrUnavailable: ""} {
			h.refuse(refusal)
			h.onceFails(text)
		}
		h.refuse(nil)
		h.change(func() { clear(h.channels); clear(h.versions) })
		h.onceFails(stable)
		h.want("1.0.0 2.0.0*")
		h.wantReport("current=2.0.0 target= held=[2.0.0 1.0.0]", "")
		if h.reported().LastError == "" {
			t.Error("the missing channel is not reported")
		}
	})
}

func TestFrozenNodeIsLeft(t *testing.T) {
	test(t, func(h *host) {
		h.start()
		h.change(func() { h.frozen = "127.0.0.1:1" })
		h.settle()
		h.release("1.0.0")
		h.sleep(3 * time.Minute)
		h.want("1.0.0*")
	})
}

func TestRevokedVersionGoesAlthoughItsReplacementFails(t *testing.T) {
	for _, call := range []string{"download 1.0.0", "install i-1.0.0", "check 1.0.0", "switch i-1.0.0"} {
		test(t, func(h *host) {
			h.images[0].Check = h.check
			h.publish("g/i/1.0.0", "1.0.0")
			h.install("2.0.0")
			h.on(call, fail(errBroken))
			h.revoke("2.0.0", "1.0.0")
			h.onceFails("broken")
			if got := h.listing(); !strings.Contains(got, "2.0.0(blocked)") || strings.Contains(got, "*") {
				t.Errorf("%s fails: the platform has %q", call, got)
			}
			if r := h.reported(); r.Target != "1.0.0" || r.Current != "" || !strings.Contains(r.Error, "broken") {
				t.Errorf("%s fails: reported %+v", call, r)
			}
		})
	}
}

func TestVersionRevokedOnItsWayNeverBecomesCurrent(t *testing.T) {
	for _, call := range []string{"download 2.0.0+", "install i-2.0.0+", "install i-2.0.0++", "check 2.0.0"} {
		for _, hangs := range []bool{false, true} {
			test(t, func(h *host) {
				h.images[0].Check = h.check
				h.install("1.0.0")
				h.on(call, func(ctx context.Context) error {
					if h.revoke("2.0.0", "1.0.0"); hangs {
						return hang(ctx)
					}
					return nil
				})
				h.release("2.0.0")
				h.start()
				h.wantCalls("switch i-2.0.0", 0)
				if got := h.listing(); got != "1.0.0*" && got != "1.0.0* 2.0.0(blocked)" {
					t.Errorf("revoked at %s: the platform has %q", call, got)
				}
			})
		}
	}
}

func TestRestoredClusterCannotBringARevokedVersionBack(t *testing.T) {
	test(t, func(h *host) {
		h.install("1.0.0", "2.0.0")
		before := h.versions["g/i/2.0.0"]
		h.revoke("2.0.0", "1.0.0")
		h.once()
		h.change(func() {
			h.position.Generation++
			h.versions["g/i/2.0.0"], h.channels[stable], h.channels["g/i/canary"] = before, "2.0.0", "2.0.0"
		})
		h.images = append(h.images, h.image("g/i/canary")) // it has not seen the revocation itself
		h.onceFails("g/i/canary: ")
		h.want("1.0.0* 2.0.0(blocked)")
		h.wantReport("current=1.0.0 target=2.0.0 held=[1.0.0 2.0.0!]", "as after a restore")
	})
}

func TestSlowWorkDelaysNoWithdrawal(t *testing.T) {
	for _, call := range []string{"download 3.0.0+", "install i-3.0.0+", "download other", "install other-1.0.0"} {
		test(t, func(h *host) {
			h.install("1.0.0", "2.0.0")
			h.images = append(h.images, h.image("g/other/stable"))
			h.publish("g/other/1.0.0", "other")
			h.move("g/other/stable", "1.0.0")
			h.release("3.0.0")
			h.on(call, hang)
			h.start()
			if r := h.reported(); strings.Contains(call, "3.0.0") && r.Target != "3.0.0" {
				t.Errorf("during %s: reported %+v", call, r)
			}
			h.revoke("1.0.0", "")
			h.revoke("2.0.0", "")
			h.settle()
			if got := h.listing(); !strings.HasPrefix(got, "1.0.0(blocked) 2.0.0(blocked)") {
				t.Errorf("during %s: the platform has %q", call, got)
			}
		})
	}
}

func TestMoveCancelsADownload(t *testing.T) {
	test(t, func(h *host) {
		h.on("download 1.0.0+", hang)
		h.release("1.0.0")
		h.start()
		h.change(func() {}) // one that leaves the channel alone
		h.settle()
		h.wantCalls("download", 1)
		h.release("2.0.0")
		h.settle()
		h.want("2.0.0*")
		if files := h.downloads(); !slices.Equal(files, []string{"2.0.0"}) {
			t.Errorf("the downloads are %q", files)
		}
	})
}

func TestFailedCheckIsRetriedWithBackoff(t *testing.T) {
	test(t, func(h *host) {
		h.images[0].Check, h.images[0].Keep = h.check, 1
		h.install("1.0.0")
		h.on("check 2.0.0", fail(errBroken))
		h.release("2.0.0")
		h.start()
		first := h.reported().ErrorTime
		for range 20 {
			h.change(func() {})
			h.sleep(time.Minute)
		}
		h.want("1.0.0* 2.0.0")
		h.wantReport("current=1.0.0 target=2.0.0 held=[1.0.0 2.0.0]", "check of version 2.0.0: broken")
		if n := h.count("check 2.0.0"); n < 7 || n > 9 || !h.reported().ErrorTime.Equal(first) {
			t.Errorf("%d checks in 20 minutes; the error's time moved from %s to %s", n, first, h.reported().ErrorTime)
		}
		h.on("", nil)
		h.sleep(13 * time.Minute)
		h.want("2.0.0*")
		h.wantCalls("download", 2)
		h.wantReport("current=2.0.0 target= held=[2.0.0]", "")
		if !strings.Contains(h.reported().LastError, "broken") {
			t.Errorf("reported %+v", h.reported())
		}
	})
}

func TestSwitchEndsTheFailureBeforePruning(t *testing.T) {
	test(t, func(h *host) {
		h.images[0].Keep = 1
		h.install("1.0.0")
		h.on("switch i-2.0.0", fail(errBroken))
		h.release("2.0.0")
		h.start()
		h.on("remove i-1.0.0", hang)
		h.sleep(time.Minute)
		h.wantReport("current=2.0.0 target= held=[2.0.0 1.0.0]", "")
	})
}

func TestKeep(t *testing.T) {
	test(t, func(h *host) {
		h.images[0].Keep = 2
		h.install("1.0.0", "2.0.0")
		h.move(stable, "1.0.0")
		h.once()
		h.install("3.0.0")
		h.want("1.0.0 3.0.0*") // the rollback target stays
		h.on("remove i-1.0.0", fail(fmt.Errorf("a VM: %w", driver.ErrInUse)))
		h.install("4.0.0")
		h.want("1.0.0 3.0.0 4.0.0*")
		h.wantReport("current=4.0.0 target= held=[4.0.0 3.0.0 1.0.0]", "")
		h.on("remove i-1.0.0", fail(errBroken))
		h.onceFails("remove version 1.0.0")
		h.on("", nil)
		h.once()
		h.want("3.0.0 4.0.0*")
	})
}

func TestNumberReusedWithOtherContent(t *testing.T) {
	test(t, func(h *host) {
		h.install("1.0.0")
		h.publish("g/i/1.0.0", "again")
		h.once()
		h.want("1.0.0 again*")
		h.revoke("1.0.0", "")
		h.once()
		h.want("1.0.0 again(blocked)")
	})
}

func TestDataDisks(t *testing.T) {
	test(t, func(h *host) {
		h.publish("g/i/1.0.0", "os1", "data1")
		h.move(stable, "1.0.0")
		h.once()
		h.publish("g/i/2.0.0", "os1", "data2")
		h.move(stable, "2.0.0")
		h.once()
		h.want("os1+data1 os1+data2*")
		h.wantCalls("download os1", 1)
		h.wantCalls(`seed "data1" for data2`, 1)
	})
}

func TestChannelsShareAnObject(t *testing.T) {
	test(t, func(h *host) {
		h.images = append(h.images, h.image("g/i/canary"))
		h.images[0].Keep, h.images[1].Keep = 1, 1
		h.move("g/i/canary", "1.0.0")
		h.install("1.0.0")
		h.want("1.0.0**")
		h.publish("g/i/2.0.0", "2.0.0")
		h.move("g/i/canary", "2.0.0")
		h.once()
		h.want("1.0.0* 2.0.0*")
		h.move(stable, "2.0.0")
		h.once()
		h.want("2.0.0**")
		h.wantCalls("install", 2)
		h.wantCalls(`seed "2.0.0" for 2.0.0`, 1)
		h.revoke("2.0.0", "")
		h.once()
		h.want("2.0.0(blocked)")
		h.wantCalls("withdraw", 1)
	})
}

func TestSameNameInTwoGalleries(t *testing.T) {
	test(t, func(h *host) {
		h.install("1.0.0")
		h.publish("other/i/1.0.0", "other")
		h.move("other/i/canary", "1.0.0")
		h.images = append(h.images, h.image("other/i/canary"))
		h.onceFails("belongs to the image g/i")
		h.want("1.0.0*")
	})
}

func TestConfigurationChanges(t *testing.T) {
	test(t, func(h *host) {
		h.images[0].Keep = 1
		h.install("1.0.0")
		h.images[0].Settings = "the same ID"
		h.once()
		h.wantCalls("install", 1)
		h.images[0].Settings, h.randomIDs = "another ID", true
		h.once()
		h.wantCalls("install", 2)
		h.want("1.0.0*")

		removed := h.images
		h.images = []Image{h.image("g/i/canary")}
		h.images[0].Keep = 1
		h.publish("g/i/2.0.0", "2.0.0")
		h.move("g/i/canary", "2.0.0")
		h.once()
		h.want("1.0.0* 2.0.0*")
		if files := h.downloads(); !slices.Equal(files, []string{"2.0.0"}) {
			t.Errorf("the downloads are %q", files)
		}
		h.images = removed
		h.revoke("1.0.0", "")
		h.once()
		h.want("1.0.0(blocked) 2.0.0*")
	})
}

func TestChangedSettingsSpareTheVersionForARollback(t *testing.T) {
	test(t, func(h *host) {
		h.images[0].Keep, h.randomIDs = 2, true
		h.install("1.0.0", "2.0.0")
		h.images[0].Settings = "other options"
		h.once()
		h.wantCalls("install", 3)
		h.want("1.0.0 2.0.0*")
	})
}

func TestLostOrCorruptState(t *testing.T) {
	test(t, func(h *host) {
		h.install("1.0.0")
		journal := filepath.Join(h.state, "journal.json")
		h.must(os.WriteFile(journal, []byte(`{"format": 1, "objects": [nu`), 0o600))
		h.onceFails("is corrupt")
		h.must(os.WriteFile(journal, []byte(`{"format": 2}`), 0o600))
		h.onceFails("later release")
		h.must(os.RemoveAll(h.state))
		h.onceFails("i-1.0.0 exists, but")
		h.revoke("1.0.0", "")
		h.once()
		h.want("1.0.0*")
	})
}

func TestDeletedObjectIsInstalledAgain(t *testing.T) {
	for _, randomIDs := range []bool{false, true} {
		test(t, func(h *host) {
			h.randomIDs = randomIDs
			h.release("1.0.0")
			h.start()
			h.locked(func() { clear(h.objects); clear(h.current) })
			h.sleep(13 * time.Minute)
			h.want("1.0.0*")
			h.wantCalls("download", 1)
			h.wantReport("current=1.0.0 target= held=[1.0.0]", "")
		})
	}
}

func TestImportThatEndsAfterTheAgent(t *testing.T) {
	test(t, func(h *host) {
		h.on("install i-1.0.0", fail(errBroken))
		h.release("1.0.0")
		h.onceFails("broken")
		h.revoke("1.0.0", "")
		h.install("2.0.0")
		h.objects["i-1.0.0"] = &fakeObject{content: "1.0.0"}
		h.once()
		h.want("1.0.0(blocked) 2.0.0*")
	})
}

func TestFullDisk(t *testing.T) {
	test(t, func(h *host) {
		h.install("1.0.0")
		h.on("download 2.0.0+", fail(syscall.ENOSPC))
		h.release("2.0.0")
		h.start()
		h.wantReport("current=1.0.0 target=2.0.0 held=[1.0.0]", "no space")
		if files := h.downloads(); !slices.Equal(files, []string{"1.0.0"}) {
			t.Errorf("the downloads are %q, want only the seed", files)
		}

		journal := filepath.Join(h.state, "journal.json") // a directory cannot be replaced
		h.must(errors.Join(os.Remove(journal), os.Mkdir(journal, 0o700)))
		h.on("", nil)
		h.revoke("1.0.0", "")
		h.sleep(time.Minute)
		h.want("1.0.0(blocked)") // nothing is installed without the journal
		h.wantReport("current= target=2.0.0 held=[1.0.0!]", "save the journal")
		h.must(os.Remove(journal))
		h.sleep(5 * time.Minute)
		h.want("1.0.0(blocked) 2.0.0*")
	})
}

func TestSecondAgentIsRefused(t *testing.T) {
	test(t, func(h *host) {
		h.start()
		h.onceFails("another loggia agent")
	})
}

func TestReportStaysWithinItsLimits(t *testing.T) {
	test(t, func(h *host) {
		h.start()
		for i := range v1.MaxReportVersions + 1 {
			h.release(fmt.Sprint("1.0.", i))
			h.settle()
		}
		h.on("withdraw i-1.0.0", fail(errors.New(strings.Repeat("é\x1b\n", 500)+"the cause")))
		h.revoke("1.0.0", "")
		h.settle()
		r := h.reported()
		if len(r.Versions) != v1.MaxReportVersions || r.Versions[0].Version != r.Current || r.Versions[1].Version != "1.0.0" ||
			len(r.Error) > v1.MaxReportError || strings.ContainsAny(r.Error, "\x1b\n") || !strings.HasSuffix(r.Error, "the cause") {
			t.Errorf("reported %+v", r)
		}
	})
}

func TestRequiresTrustedLaunch(t *testing.T) {
	for feature, want := range map[v1.Feature]bool{
		{}: false, {Value: "trustedlaunch"}: true, {Value: "ConfidentialVM"}: true, {Value: "TrustedLaunchSupported"}: false,
		{Value: "TrustedLaunch", StartsAtVersion: "1.9.0"}: true, {Value: "TrustedLaunch", StartsAtVersion: "1.11.0"}: false,
	} {
		feature.Name = "SecurityType"
		if (v1.Image{Features: []v1.Feature{feature}}).RequiresSecureBoot("1.10.0") != want {
			t.Errorf("%+v: want %v", feature, want)
		}
	}
}
