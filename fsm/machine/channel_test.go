package machine_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

var debian = image("debian", "a").Ref

// channelHarness has the regions a and b, and the versions 1.0.1 to 1.0.n, complete in both.
func channelHarness(t *testing.T, n int) *harness {
	r := newHarness(t)
	r.bootstrap("a", "b")
	for patch := 1; patch <= n; patch++ {
		r.putPending(patch)
		r.replicate(patch, key(disk(patch), "b", 1), 2)
	}
	return r
}

// putPending creates a version that is complete in a and not yet replicated to b.
func (r *harness) putPending(patch int) {
	r.do(&command.VersionPut{Version: version(patch, r.publish(patch, 1), "a", "a", "b")})
}

func setStable(patch int, regions ...gallery.RegionName) *command.ChannelSet {
	return &command.ChannelSet{Image: debian, Name: "stable", Version: new(versionRef(patch).Version), Regions: regions}
}

func rollBackStable(regions ...gallery.RegionName) *command.ChannelRollback {
	return &command.ChannelRollback{Image: debian, Name: "stable", Regions: regions}
}

func revoke(patch int) *command.VersionRevoke {
	return &command.VersionRevoke{Ref: versionRef(patch), Reason: "does not boot"}
}

// wantResolved checks the patch number that a selector has in each region; "-" stands for none.
func (r *harness) wantResolved(selector, want string) {
	r.t.Helper()
	s, _ := gallery.ParseSelector(selector)
	var got []string
	for _, region := range r.m.View().Regions() {
		patch := "-"
		if row, err := r.m.View().Resolve(debian, s, region.Name, state.Owner); err == nil {
			patch = fmt.Sprint(row.Ref.Version.Patch)
		}
		got = append(got, patch)
	}
	if strings.Join(got, " ") != want {
		r.t.Fatalf("%s resolves to %q, want %q", selector, got, want)
	}
}

func TestChannelMoves(t *testing.T) {
	r := channelHarness(t, 3)
	for _, step := range []struct {
		do   command.Command
		want string
	}{
		{setStable(1), "1 1"},
		{setStable(2, "b"), "1 2"},
		{rollBackStable(), "1 1"},
		{setStable(2, "b"), "1 2"},
		{setStable(2), "2 2"},
		{setStable(2), "2 2"},
		{rollBackStable(), "1 1"}, // both stages of the rollout
		{setStable(2), "2 2"},
		{rollBackStable("a"), "1 2"},
		{setStable(3, "b"), "1 3"},
		{setStable(2, "a"), "2 3"},
		{rollBackStable(), "1 3"}, // rolls back the version that was set last, not the highest
		{rollBackStable(), "1 2"},
		{setStable(3, "a", "a"), "3 2"},
		{rollBackStable("a", "b"), "1 1"},
	} {
		r.do(step.do)
		r.wantResolved("stable", step.want)
	}
	r.refuse(gallery.ErrConflict, rollBackStable())
	r.refuse(gallery.ErrConflict, rollBackStable("b"))
	r.wantResolved("latest", "3 3")
	if h := r.m.View().Channel(debian, "stable").History; len(h) != 15 || h[0].Action != gallery.ChannelActionRollback || h[0].By != "ops" {
		t.Errorf("history: %+v", h)
	}
}

func TestChannelWaitsForReplication(t *testing.T) {
	r := channelHarness(t, 1)
	r.do(setStable(1))
	last := gallery.MaxChannelHistory + 5
	for patch := 2; patch <= last; patch++ {
		r.putPending(patch)
		r.do(setStable(patch))
		r.wantResolved("stable", fmt.Sprint(patch, " 1"))
	}
	if c := r.m.View().Channel(debian, "stable"); len(c.History) != gallery.MaxChannelHistory || len(c.Default) != gallery.MaxChannelDepth+1 {
		t.Errorf("%d moves and %d entries", len(c.History), len(c.Default))
	}
	r.refuse(gallery.ErrInUse, &command.VersionDelete{Ref: versionRef(1)})
	r.replicate(last, key(disk(last), "b", 1), 2)
	r.wantResolved("stable", fmt.Sprint(last, " ", last))
	r.do(&command.VersionDelete{Ref: versionRef(1)})
	if err := r.refuse(gallery.ErrConflict, rollBackStable()); !strings.Contains(err.Message, "complete in b") {
		t.Errorf("the error does not name the region: %v", err)
	}
	r.do(rollBackStable("a"))
}

func TestChannelRefusals(t *testing.T) {
	r := channelHarness(t, 2)
	r.do(&command.VersionPut{Version: version(3, disk(1), "a", "a")})
	r.do(revoke(2))
	r.refuse(gallery.ErrNotFound, setStable(9))
	r.refuse(gallery.ErrNotFound, rollBackStable())
	r.refuse(gallery.ErrNotFound, &command.ChannelSet{Image: debian, Name: "stable", SetKey: true})
	r.refuse(gallery.ErrRevoked, setStable(2))
	r.refuse(gallery.ErrInvalid, setStable(1, "nowhere"))
	r.refuse(gallery.ErrInvalid, setStable(3, "b"))
	for _, name := range []gallery.ChannelName{"", "latest", "Stable", "1a", "a-", "a.b", "a/b", "a\n", gallery.ChannelName(strings.Repeat("a", 64))} {
		if err := (&command.ChannelSet{Image: debian, Name: name, Version: setStable(1).Version}).Check(); !errors.Is(err, gallery.ErrInvalid) {
			t.Errorf("name %q: %v", name, err)
		}
	}
	for _, reason := range []string{"", " ", "a\nb", "\x1b[2J", "\xff", strings.Repeat("x", gallery.MaxRevocationReason+1)} {
		if err := (&command.VersionRevoke{Ref: versionRef(1), Reason: reason}).Check(); !errors.Is(err, gallery.ErrInvalid) {
			t.Errorf("reason %.20q: %v", reason, err)
		}
	}
	for n := range gallery.MaxChannels {
		r.do(&command.ChannelSet{Image: debian, Name: gallery.ChannelName(fmt.Sprint("c", n)), Version: setStable(1).Version})
	}
	r.refuse(gallery.ErrQuota, setStable(1))
	r.refuse(gallery.ErrPrecondition, &command.ChannelDelete{Image: debian, Name: "c0", If: command.Precondition{ETag: 1}})
}

func TestRevocationMovesAliasesBack(t *testing.T) {
	r := channelHarness(t, 2)
	r.do(setStable(1))
	r.do(setStable(2))
	r.do(revoke(2))
	r.wantResolved("stable", "1 1")
	r.wantResolved("latest", "1 1")
	r.wantResolved("1.0.2", "- -")
	r.wantState(key(disk(2), "b", 1), gallery.ReplicaCompleted)

	if lost := r.m.View().LostAliases(versionRef(1), nil); fmt.Sprint(lost) != "[{latest [a b]} {stable [a b]}]" {
		t.Errorf("revoking the last version loses %v", lost)
	}
	r.do(revoke(1))
	_, err := r.m.View().Resolve(debian, gallery.Selector{Channel: "stable"}, "a", state.Consumer)
	if !errors.Is(err, gallery.ErrRevoked) || !strings.Contains(err.Error(), "does not boot") || strings.Contains(err.Error(), "debian") {
		t.Errorf("a channel with only revoked versions: %v", err)
	}
	if got := r.m.View().RegionsWithoutLatest(debian); len(got) != 2 {
		t.Errorf("regions without latest: %v", got)
	}

	r.do(&command.VersionRevoke{Ref: versionRef(1), Undo: true})
	r.do(&command.VersionRevoke{Ref: versionRef(2), Undo: true})
	r.wantResolved("stable", "2 2")
	r.do(revoke(2))
	r.do(rollBackStable()) // drops the revoked version from the channel, and nothing else
	r.do(&command.VersionRevoke{Ref: versionRef(2), Undo: true})
	r.wantResolved("stable", "1 1")
	r.wantResolved("latest", "2 2")
	for _, row := range r.m.View().Moderations() {
		if row.Revocation != nil {
			t.Errorf("undo left %+v", row)
		}
	}
}

func TestRevocationAndQuarantineAreIndependent(t *testing.T) {
	r := channelHarness(t, 2)
	r.do(setStable(1))
	r.do(setStable(2))
	quarantine := &command.ReportDecide{Version: versionRef(2), PublicID: "/x", Quarantine: &gallery.Violation{Category: "Other", Details: "d"}}
	r.do(quarantine)
	r.do(revoke(2))
	r.do(&command.VersionRevoke{Ref: versionRef(2), Undo: true})
	r.wantResolved("stable", "2 2")
	if row, _ := r.m.View().Resolve(debian, gallery.Selector{Channel: "stable"}, "b", state.Consumer); row == nil || row.Ref != versionRef(1) {
		t.Errorf("consumers get %+v", row)
	}
	r.do(revoke(2))
	r.do(quarantine)
	r.do(&command.ReportDecide{Version: versionRef(2), PublicID: "/x"})
	r.wantResolved("1.0.2", "- -")
}

func TestChannelsAndDeletion(t *testing.T) {
	r := channelHarness(t, 3)
	r.changeGallery(func(g *gallery.Gallery) { g.SoftDelete = &gallery.SoftDeletePolicy{Enabled: true} })
	r.do(setStable(1))
	r.do(setStable(2))
	r.do(setStable(3, "b"))
	r.refuse(gallery.ErrInUse, &command.VersionDelete{Ref: versionRef(2)})
	r.refuse(gallery.ErrInUse, &command.VersionDelete{Ref: versionRef(3), Purge: true})

	r.do(revoke(3))
	r.do(&command.VersionDelete{Ref: versionRef(3)})
	if err := r.m.Restore(bytes.NewReader(r.snapshot())); err != nil {
		t.Fatal(err)
	}
	r.do(&command.VersionPut{Version: r.m.View().DeletedVersion(versionRef(3)).Version, Restore: true})
	r.wantResolved("1.0.3", "- -")
	r.do(&command.VersionDelete{Ref: versionRef(3)})
	r.do(&command.VersionPurge{Ref: versionRef(3)})

	r.do(&command.VersionPut{Version: version(3, disk(1), "a", "a", "b")}) // inherits neither revocation nor channel
	r.wantResolved("1.0.3", "3 3")
	r.wantResolved("stable", "2 2")

	r.do(setStable(3, "b"))
	r.do(&command.RegionRemove{Region: "b", Lost: true})
	r.do(revoke(1))
	r.do(&command.VersionDelete{Ref: versionRef(3)})
	if c := r.m.View().Channel(debian, "stable"); len(c.Regional) > 0 {
		t.Errorf("a removed region keeps its stack: %+v", c.Regional)
	}
	r.changeGallery(func(g *gallery.Gallery) { g.SoftDelete.Enabled = false })
	r.do(&command.GroupDelete{Ref: gallery.GroupRef{Subscription: sub, Group: gallery.DefaultGroup}})
	if v := r.m.View(); len(v.AllChannels())+len(v.Moderations()) > 0 {
		t.Error("channels or revocations outlive their resource group")
	}
}

func TestImageDeleteDropsEmptyChannels(t *testing.T) {
	r := channelHarness(t, 1)
	r.do(setStable(1))
	r.do(revoke(1))
	r.do(&command.VersionDelete{Ref: versionRef(1)})
	r.refuse(gallery.ErrConflict, rollBackStable())
	r.do(&command.ImageDelete{Ref: debian})
	if v := r.m.View(); len(v.AllChannels())+len(v.Moderations()) > 0 {
		t.Error("channels or revocations outlive their definition")
	}
}

func TestChannelsUnderLocks(t *testing.T) {
	r := channelHarness(t, 2)
	lock := gallery.Lock{Scope: r.m.View().Image(debian).Scope(), Name: "l", Level: gallery.LockCanNotDelete}
	r.do(&command.LockPut{Lock: lock})
	r.do(setStable(1))
	r.do(setStable(2))
	r.do(revoke(2))
	r.refuse(gallery.ErrLocked, &command.ChannelDelete{Image: debian, Name: "stable"})
	lock.Level = gallery.LockReadOnly
	r.do(&command.LockPut{Lock: lock})
	for _, c := range []command.Command{setStable(1), rollBackStable(), revoke(1)} {
		r.refuse(gallery.ErrLocked, c)
	}
}

func TestRetentionSparesChannels(t *testing.T) {
	r := channelHarness(t, 6)
	for _, c := range []command.Command{setStable(1), setStable(2), setStable(3), revoke(6)} {
		r.do(c)
	}
	v := r.m.View()
	retention := v.Retention(debian, gallery.RetentionPolicy{MaxVersions: 1}, r.now)
	for patch, want := range map[int]string{1: "beyond the maximum", 2: "rollback target of channel stable", 3: "on channel stable",
		4: "beyond the maximum", 5: "within the policy", 6: "within the policy"} {
		if _, reason := retention.Decide(v.Version(versionRef(patch))); !strings.HasPrefix(reason, want) {
			t.Errorf("1.0.%d: %q, want %q", patch, reason, want)
		}
	}
}

// Region b keeps the channel's own stack, in which no other region would roll back to 1.0.1.
func TestRetentionSparesArrivingRollbackTarget(t *testing.T) {
	r := channelHarness(t, 0)
	r.do(&command.VersionPut{Version: version(1, r.publish(1, 1), "a", "a")})
	for patch := 2; patch <= 4; patch++ {
		r.putPending(patch)
		r.replicate(patch, key(disk(patch), "b", 1), 2)
	}
	for _, c := range []command.Command{setStable(1), setStable(2), setStable(3, "a")} {
		r.do(c)
	}
	policy := gallery.RetentionPolicy{Keep: 1, MaxVersions: 1}
	decide := func() gallery.RetentionAction {
		action, _ := r.m.View().Retention(debian, policy, r.now).Decide(r.m.View().Version(versionRef(1)))
		return action
	}
	if action := decide(); action != gallery.RetentionDelete {
		t.Errorf("in a only: %s", action)
	}

	definition := *r.m.View().Image(debian)
	definition.Retention = policy
	need := r.m.View().VersionNeeds(&definition, "b", r.now)[3]
	if got := fmt.Sprintf("%+v", need); got != "{Version:1.0.1 Rank:4 Needed:rollback target of channel stable RollbackFrom:[1.0.2] Removed:}" {
		t.Errorf("for b: %s", got)
	}

	r.do(&command.VersionPut{Version: version(1, disk(1), "a", "a", "b")})
	if action := decide(); action != gallery.RetentionKeep {
		t.Errorf("on its way to b: %s", action)
	}
}

func TestLostAliases(t *testing.T) {
	r := channelHarness(t, 0)
	r.do(&command.VersionPut{Version: version(1, r.publish(1, 1), "a", "a")})
	r.putPending(2)
	r.replicate(2, key(disk(2), "b", 1), 2)
	r.do(setStable(2, "b"))
	both, home := version(2, "", "a", "a", "b").Publishing, version(2, "", "a", "a").Publishing
	excluded := both
	excluded.ExcludeFromLatest = true
	for after, want := range map[*gallery.PublishingProfile]string{
		&both: "[]", &excluded: "[{latest [b]}]", &home: "[{latest [b]} {stable [b]}]", nil: "[{latest [b]} {stable [b]}]"} {
		if got := fmt.Sprint(r.m.View().LostAliases(versionRef(2), after)); got != want {
			t.Errorf("after %+v: %s, want %s", after, got, want)
		}
	}
}
