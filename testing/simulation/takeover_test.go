//go:build full

package simulation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/blobstore"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/cmd/loggia/workflow/rescue"
	"loggia/gallery"
	"loggia/node/recovery"
	"loggia/testing/harness/seeded"
	"loggia/transfer/pull"
	"loggia/transfer/serve/servetest"
)

const rescuable property = "a restore destroys nothing that a rescue could read"

// catalogedOperations are those whose effects a catalog records.
var catalogedOperations = regexp.MustCompile(`^(publish|delete|restore a version|revoke a version|undo a revocation|` +
	`move a channel|release a new version|roll a channel back|delete a channel|rotate a key)$`)

// TestRestoreOfAnyAge takes backups at random moments of a history, loses all nodes, and restores one of the backups, in
// some seeds twice. Garbage collection runs before the operator takes the later changes over. LOGGIA_SEED is the first
// seed, and LOGGIA_SEEDS the number of seeds.
func TestRestoreOfAnyAge(t *testing.T) {
	first := seeded.Seed(t)
	for i := range setting(t, "LOGGIA_SEEDS", 2) {
		seed := first + uint64(i)
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Logf("to repeat: LOGGIA_SEED=%d LOGGIA_SEEDS=1 go test -tags full -run TestRestoreOfAnyAge ./testing/simulation", seed)
			synctest.Test(t, func(t *testing.T) { restoreAnyAge(t, seed) })
		})
	}
}

// In this seed, the second backup has versions that the first lacks, and that were deleted later.
func TestRestoreOfANewerBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { restoreAnyAge(t, 16618955151954472387) })
}

func restoreAnyAge(t *testing.T, seed uint64) {
	<-time.After(time.Until(time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC))) // generations derive from the time since 2026
	s := &sim{rand: rand.New(rand.NewPCG(seed, 2)), model: model{}, sessions: map[sessionKey]*session{}}
	s.cluster = found(t, seed, pick(s, topologies)...)
	defer s.disconnect()
	s.createTenants()
	backups := s.liveHistory()

	s.audit()
	<-time.After(time.Minute) // the catalogs catch up
	rescued, released := s.rescueEverything(), s.channelVersions()
	settings := s.visibleSettings()
	oldest, gotNewer := len(backups), false
	for range 1 + s.rand.IntN(2) {
		n := min(s.rand.IntN(2*len(backups)), len(backups)-1) // After the newest, the least garbage is unexplained.
		oldest = min(oldest, n)
		gotNewer = n > oldest
		s.note("restoring backup %d of %d", n+1, len(backups))
		s.loseAllNodes(backups[n], s.model, recovery.RestoreOptions{})
		s.must(s.operator, "turn GC on", func(ctx context.Context, c *session) error { return c.SwitchCollection(ctx, false) })
		<-time.After(time.Minute)
		s.collectGarbage()
		<-time.After(6 * time.Minute) // the grace period ends
		s.collectGarbage()
		<-time.After(time.Minute)
		s.checkStillRescuable(rescued)
		backups = append(backups, s.takeBackup())
	}

	stored := s.dataPacks()
	if gotNewer {
		s.takeOver(s.deleteMissingEntries)
	} else {
		s.takeOver()
	}
	for _, v := range s.everyVersion() {
		if current, exists := s.model[v.id].(version); exists && current.intact() {
			s.checkTakenOver(current)
		} else {
			v.revoked = "withdrawn"
			s.checkNotRevokedInstead(v, rescued)
			s.deny(s.ownPull(v), v.content, false)
		}
	}
	s.checkChannelsTakenOver(released)
	now := s.visibleSettings()
	for name, want := range settings {
		if now[name] != want {
			s.violate(documented, "%s has %s after the takeover, and had %s", name, now[name], want)
		}
	}
	for key := range s.dataPacks() {
		if !stored[key] {
			s.violate(documented, "the takeover has stored data again, in %s", key)
		}
	}
	s.eventually(truthful, s.operator, s.nodeIn(), "see the problems end", func(ctx context.Context, c *session) error {
		status, err := c.Status(ctx)
		left := slices.IndexFunc(status.Problems, func(p v1.Problem) bool { return p.Check == "takeover" || p.Check == "encryption" })
		if left >= 0 {
			return errors.New(status.Problems[left].Detail)
		}
		return err
	})
}

// TestTakeoverAfterADrain restores a backup from before a drain, and collects garbage before the takeover, which must not
// take the moved versions for deleted ones.
func TestTakeoverAfterADrain(t *testing.T) {
	seed := seeded.Seed(t)
	synctest.Test(t, func(t *testing.T) {
		<-time.After(time.Until(time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)))
		s := &sim{rand: rand.New(rand.NewPCG(seed, 2)), model: model{}, sessions: map[sessionKey]*session{}}
		s.cluster = found(t, seed, nodes...)
		defer s.disconnect()
		s.createTenants()
		from, to, _ := s.prepareDrain()
		backup, saved := s.takeBackup(), maps.Clone(s.model)
		s.awaitDrain(from, to)
		<-time.After(time.Minute) // the catalogs catch up

		s.loseAllNodes(backup, saved, recovery.RestoreOptions{})
		s.must(s.operator, "turn GC on", func(ctx context.Context, c *session) error { return c.SwitchCollection(ctx, false) })
		for range 3 {
			<-time.After(time.Minute)
			s.must(s.operator, "accept unexplained garbage", func(ctx context.Context, c *session) error {
				_, err := c.Collect(ctx, v1.CollectRequest{Region: to, Accept: true})
				return err
			})
			<-time.After(sweepTime)
		}
		s.takeOver()
		s.audit()
	})
}

// liveHistory runs random operations, and returns the backups that it has taken on the way. Each history ends with a
// change of every kind that a restore can lose, so that each backup lacks them.
func (s *sim) liveHistory() (backups [][]byte) {
	var choices []operation
	for _, op := range operations {
		if catalogedOperations.MatchString(op.name) {
			choices = append(choices, slices.Repeat([]operation{op}, min(op.weight, 8))...)
		}
	}
	private := all(s, func(g galleryState) bool { return g.name == "private" })[0]
	publishNew := func(encrypted bool, data []byte) version {
		v := s.newVersion(private, "os", s.regionNames()[0], data)
		v.encrypted = encrypted
		s.publishVersion(v)
		return v
	}
	s.setChannel(publishNew(true, s.newData()))
	hidden := model{} // from the random operations
	var doomed version
	for range 24 { // so that a later version can be less than 5% of the packs
		doomed = publishNew(false, s.uniqueData())
		hidden[doomed.id] = doomed
		delete(s.model, doomed.id)
	}

	for step := range 10 + s.rand.IntN(25) {
		if step == 0 || s.oneIn(6) {
			backups = append(backups, s.takeBackup())
		}
		op := pick(s, choices)
		s.note("%d. %s", step+1, op.name)
		op.run(s)
		<-time.After(time.Duration(s.rand.IntN(3000)) * time.Millisecond)
	}
	maps.Copy(s.model, hidden)
	var releases []version
	for range 4 {
		releases = append(releases, publishNew(false, s.uniqueData()))
	}
	s.audit()
	s.releaseToEdge(releases[0], releases[1])
	backups = append(backups, s.takeBackup())

	s.changeSettings(releases[1], releases[2])
	s.deleteVersion(releases[3])
	s.revoke(doomed)
	publishNew(false, s.uniqueData())
	s.retireKeys(s.regionNames()[0])
	return backups
}

// releaseToEdge moves a channel that the model does not have.
func (s *sim) releaseToEdge(versions ...version) {
	for _, v := range versions {
		s.must(v.owner.user, "release "+v.String(), func(ctx context.Context, c *session) error {
			_, err := c.SetChannel(ctx, v.gallery, v.image, "edge", v1.ChannelRequest{Version: v.name, Regions: v.regions[:1]}, client.Precondition{})
			return err
		})
	}
}

// changeSettings undoes the release of one version and excludes it, and releases another after adding all regions to it.
func (s *sim) changeSettings(bad, good version) {
	var targets []v1.TargetRegion
	for _, region := range s.regionNames() {
		targets = append(targets, v1.TargetRegion{Name: region})
	}
	s.must(bad.owner.user, "change settings", func(ctx context.Context, c *session) error {
		var always client.Precondition
		_, undone := c.RollbackChannel(ctx, bad.gallery, bad.image, "edge", v1.ChannelRollback{}, always)
		_, excluded := c.PatchVersion(ctx, bad.gallery, bad.image, bad.name, v1.VersionPatch{ExcludeFromLatest: new(true)}, always)
		_, widened := c.PatchVersion(ctx, good.gallery, good.image, good.name, v1.VersionPatch{TargetRegions: &targets}, always)
		_, described := c.PatchImage(ctx, good.gallery, good.image, v1.ImagePatch{Description: new("later")}, always)
		return errors.Join(undone, excluded, widened, described)
	})
	good.regions = s.regionNames()
	s.model[good.id] = good
	s.releaseToEdge(good)
}

// visibleSettings returns what the API shows of the intact versions, their definitions and the channel edge.
func (s *sim) visibleSettings() map[string]string {
	shown := map[string]string{}
	for _, v := range all(s, version.intact) {
		s.must(v.owner.user, "read the settings of "+v.String(), func(ctx context.Context, c *session) error {
			got, err := c.Version(ctx, v.gallery, v.image, v.name, "")
			image, imageErr := c.Image(ctx, v.gallery, v.image)
			edge, _ := c.Channel(ctx, v.gallery, v.image, "edge") // only one definition has it
			shown[v.id] = fmt.Sprintf("excluded: %t, %d regions, description %q, edge %+v",
				got.ExcludeFromLatest, len(got.TargetRegions), image.Description, edge.Regions)
			return errors.Join(err, imageErr)
		})
	}
	return shown
}

// dataPacks returns the keys of the packs with image data in the first region, where each history publishes a later version.
func (s *sim) dataPacks() map[string]bool {
	keys := map[string]bool{}
	s.require(s.regions[s.regionNames()[0]].store.List(s.t.Context(), "", "", func(i blobstore.Info) error {
		if strings.Contains(i.Key, "/p/") {
			keys[i.Key] = true
		}
		return nil
	}))
	return keys
}

// uniqueData returns a sparse disk that shares no chunk with another.
func (s *sim) uniqueData() []byte {
	return append(servetest.Solid(s.rand, 4<<10), make([]byte, 1<<20-4<<10)...)
}

// retireKeys gives a region a new key, has every set rewrapped, and deletes the region's earlier keys.
func (s *sim) retireKeys(region string) {
	s.audit()
	file, key := s.nodeIn(region).conf.Encryption.KeyFile, s.newKey()
	replace := func(keys []byte) {
		s.require(errors.Join(os.WriteFile(file+".new", keys, 0o600), os.Rename(file+".new", file)))
	}
	old, err := os.ReadFile(file)
	s.require(err)
	replace(append(old, key...))
	for _, t := range s.tenants {
		s.rotateSet(t)
	}
	<-time.After(time.Minute)
	replace(key)
}

// rescueEverything returns what loggia rescue gets from each region's stores: the content of each version, and the
// version behind each alias.
func (s *sim) rescueEverything() map[string]string {
	got := map[string]string{}
	for _, region := range s.regionNames() {
		r, err := rescue.Open(s.t.Context(), s.rescueOptions(region))
		s.require(err)
		aliases := r.Aliases()
		for _, v := range r.Versions {
			name := fmt.Sprintf("%s:%s in %s", v.Subscription, v.Name, region)
			got["state of "+name] = v.State()
			for _, alias := range aliases[v] {
				got[fmt.Sprintf("%s:%s/%s in %s", v.Subscription, v.Parent(), alias, region)] = v.Name
			}
			disk, err := r.OpenDisk(s.t.Context(), v.Disks[0])
			if err == nil {
				_, err = pull.Stream(s.t.Context(), disk, new(bytes.Buffer), pull.Options{Root: v.Disks[0].Root, TempDir: s.dir})
			}
			if err == nil {
				got["content of "+name] = v.Disks[0].Root.String()
			}
		}
		r.Close()
	}
	return got
}

// checkStillRescuable compares the results of a rescue with earlier ones. A version may have become revoked or
// soft-deleted, because an entry does not undo what the restored cluster says. Its aliases then move too.
func (s *sim) checkStillRescuable(before map[string]string) {
	now := s.rescueEverything()
	withdrawn := map[string]bool{}
	for name, state := range before {
		if state == rescue.StateOK && (now[name] == rescue.StateRevoked || now[name] == rescue.StateSoftDeleted) {
			withdrawn[name] = true
		}
	}
	isAlias := regexp.MustCompile(`/(latest|stable) in `)
	for _, name := range slices.Sorted(maps.Keys(before)) {
		withheld := func(state string) bool { return state == rescue.StateRevoked || state == rescue.StateSoftDeleted }
		switch {
		case now[name] == before[name], withdrawn[name], withheld(before[name]) && withheld(now[name]):
		case isAlias.MatchString(name) && len(withdrawn) > 0:
		default:
			s.violate(rescuable, "%s: got %q, and %q before the restore", name, now[name], before[name])
		}
	}
}

// channelVersions returns the version that each channel serves in each region.
func (s *sim) channelVersions() map[string]string {
	served := map[string]string{}
	for _, c := range all[channel](s) {
		for _, region := range s.regionNames() {
			if name := first(c.available(s, region)); name != "" && name == first(c.offered(s, region)) {
				served[c.String()+" in "+region] = name
			}
		}
	}
	return served
}

// takeOver follows the runbook. It resolves the conflicts in which a store cannot be trusted, as an operator would,
// and lets the callers resolve those that only they expect.
func (s *sim) takeOver(resolvers ...func(operator *session)) {
	operator := s.session(s.operator, s.nodeIn())
	status, err := operator.Status(s.t.Context())
	s.require(err)
	problems := slices.DeleteFunc(status.Problems, func(p v1.Problem) bool { return p.Check != "takeover" })
	if len(problems) != 1 {
		s.violate(truthful, "status has %d problems about later changes, want 1: %+v", len(problems), problems)
	}

	for range 3 {
		takeover := rescue.Takeover{Client: operator.Client, Subscriptions: operatorAccess{s}, Observer: silent{}, OpenStores: s.openAllStores}
		steps, err := takeover.Apply(s.t.Context())
		for _, step := range steps {
			s.note("    takeover: %+v", step.Step)
		}
		if err == nil {
			break
		}
		if !is(err, gallery.ErrConflict) {
			s.violate(documented, "the takeover failed: %v", err)
		}
		s.resolveConflicts(operator)
		for _, resolve := range resolvers {
			resolve(operator)
		}
	}

	s.eventually(documented, s.operator, s.nodeIn(), "see the end of the takeover", func(ctx context.Context, c *session) error {
		list, err := c.LaterChanges(ctx)
		if err != nil {
			return err
		}
		// The rest is what only an operator can decide, and the checks that follow show that it does not matter.
		if i := slices.IndexFunc(list.Value, func(c v1.LaterChange) bool { return c.Conflict == "" && !c.Obsolete }); i >= 0 {
			s.violate(documented, "the takeover has left %+v", list.Value[i])
		}
		return rescue.Dismiss(ctx, c.Client, list)
	})
}

// resolveConflicts undoes the revocations and soft deletions that were undone after the backup.
func (s *sim) resolveConflicts(operator *session) {
	list, err := operator.LaterChanges(s.t.Context())
	s.require(err)
	for _, v := range all(s, version.live) {
		concerns := func(c v1.LaterChange) bool {
			return c.Conflict != "" && c.Kind != v1.LaterSettings && c.Subscription+":"+c.Name == v.catalogName()
		}
		if !slices.ContainsFunc(list.Value, concerns) {
			continue
		}
		s.must(v.owner.user, "resolve the conflict of "+v.String(), func(ctx context.Context, c *session) error {
			_, err := c.RestoreVersion(ctx, v.gallery, v.image, v.name)
			if is(err, gallery.ErrNotFound, gallery.ErrConflict) {
				err = nil
			}
			if err == nil && !v.isRevoked() {
				_, err = c.UndoRevocation(ctx, v.gallery, v.image, v.name)
			}
			return err
		})
	}
}

// deleteMissingEntries deletes the deleted versions again whose entries the takeover reports as missing. A cluster from an
// older backup has written the catalog, so the takeover cannot tell a deletion from a version that this cluster never knew.
func (s *sim) deleteMissingEntries(operator *session) {
	list, err := operator.LaterChanges(s.t.Context())
	s.require(err)
	for _, r := range all[removed](s) {
		v := r.was
		missing := func(c v1.LaterChange) bool {
			return c.Conflict != "" && c.Kind == v1.LaterDeletion && c.Subscription+":"+c.Name == v.catalogName()
		}
		if slices.ContainsFunc(list.Value, missing) {
			s.must(v.owner.user, "delete "+v.String()+" again", func(ctx context.Context, c *session) error {
				return c.DeleteVersion(ctx, v.gallery, v.image, v.name, client.Precondition{})
			})
		}
	}
}

func (s *sim) openAllStores(ctx context.Context) (*rescue.Rescue, error) {
	o := rescue.Options{TempDir: s.dir}
	for _, region := range s.regionNames() {
		own := s.rescueOptions(region)
		o.Stores = append(o.Stores, own.Stores...)
		o.Keys = append(o.Keys, own.Keys...)
	}
	return rescue.Open(ctx, o)
}

// checkNotRevokedInstead requires that a version which no catalog had any more is deleted, because hosts remove a revoked one.
func (s *sim) checkNotRevokedInstead(v version, rescued map[string]string) {
	if slices.ContainsFunc(s.regionNames(), func(region string) bool { return rescued["state of "+v.catalogName()+" in "+region] != "" }) {
		return
	}
	got, err := s.session(v.owner.user, s.nodeIn()).Version(s.t.Context(), v.gallery, v.image, v.name, "")
	if !is(err, gallery.ErrNotFound) {
		s.violate(documented, "the deleted version %s is back, with the revocation %+v: %v", v, got.Revocation, err)
	}
}

func (s *sim) checkTakenOver(v version) {
	for _, region := range v.regions {
		s.read(s.ownPull(v), v.content, region)
	}
}

func (s *sim) checkChannelsTakenOver(before map[string]string) {
	for _, c := range all[channel](s) {
		for _, region := range s.regionNames() {
			want, served := before[c.String()+" in "+region]
			if !served {
				continue
			}
			s.eventually(released, c.like.owner.user, s.nodeIn(region), "resolve "+c.String(), func(ctx context.Context, session *session) error {
				got, err := c.resolve(ctx, session, c.like.gallery, region)
				if err == nil && got != want {
					err = fmt.Errorf("got %q in %s, want %q", got, region, want)
				}
				return err
			})
		}
	}
}

// operatorAccess implements rescue.Subscriptions and rescue.Target.
type operatorAccess struct{ *sim }

func (a operatorAccess) Connect(subscription string) (publish.Publisher, rescue.Target, error) {
	u := *a.operator
	u.subscription = subscription
	track := func(string, string) publish.Tracker { return noTracker{} }
	return publish.Publisher{Client: a.session(&u, a.nodeIn()).Client, Track: track}, a, nil
}

func (operatorAccess) ClientIn(string) (*client.Client, error) {
	return nil, errors.New("every backup has the galleries")
}

type silent struct{}

func (silent) Starting(int, int, string) {}
func (silent) Finished(rescue.Step)      {}
func (silent) Warn(string)               {}
