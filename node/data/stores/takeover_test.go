package stores

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"loggia/blobstore"
	"loggia/blobstore/memory"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/config"
	"loggia/node/nodetest"
	"loggia/testing/harness/faults"
	"loggia/transfer/repository"
)

const testNodeID = "00000001-0000-4000-8000-000000000001"

// original is the only former member of a restored cluster.
type original struct {
	*Manager
	down  atomic.Bool
	asked atomic.Int32
}

func (o *original) WhoSees(ctx context.Context, store gallery.StoreID, nonce string) string {
	o.asked.Add(1)
	if seen, _ := o.SeesProbe(ctx, store, testNodeID, nonce); seen && !o.down.Load() {
		return "node one"
	}
	return ""
}

func (*original) Caller() gallery.NodeID { return testNodeID }

// runManager runs a manager for a second and leaves it running. With former, the cluster was restored at generation 2.
func runManager(t *testing.T, l *log, bucket blobstore.Store, former FormerMembers) (m *Manager, stop func()) {
	o := Options{
		Self: testNodeID, Region: "a", Stores: []config.Store{{Name: "main", Kind: "s3", Class: "standard"}},
		State: l.m, Reads: nodetest.Barrier(nil), Reports: l, Former: former,
		Ready: func(gallery.StoreID, blobstore.Store) {}, Withdraw: func(gallery.StoreID) {}, Log: slog.New(slog.DiscardHandler),
		Dial: func(config.Store) (blobstore.Store, error) { return bucket, nil },
	}
	if former != nil {
		o.RestoredAt = 2
	}
	m = New(o)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = m.Run(ctx) })
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	time.Sleep(time.Second)
	return m, stop
}

func (l *log) setGeneration(t *testing.T, generation uint64) {
	t.Helper()
	if _, err := l.Report(t.Context(), &command.ClusterSetGeneration{Generation: generation}); err != nil {
		t.Fatal(err)
	}
}

// restoredCopy returns a running original and the state of its copy, whose backup may or may not have the store.
func restoredCopy(t *testing.T, bucket blobstore.Store, registered bool) (*original, *log) {
	restored := newLog(t)
	if registered {
		_, stop := runManager(t, restored, bucket, nil)
		stop()
	}
	restored.setGeneration(t, 2)
	m, _ := runManager(t, newLog(t), bucket, nil)
	return &original{Manager: m}, restored
}

// wantGeneration asserts that the store has a generation, and no object but its identity.
func wantGeneration(t *testing.T, bucket blobstore.Store, generation uint64) {
	t.Helper()
	if have, err := repository.ReadIdentity(t.Context(), bucket); err != nil || have.Generation != generation {
		t.Errorf("the store has %+v (%v), want generation %d", have, err, generation)
	}
	_ = bucket.List(t.Context(), "probe-", "", func(i blobstore.Info) error {
		t.Errorf("%s is left", i.Key)
		return nil
	})
}

// wantFault asserts that the store's fault contains a text, or that there is none if the text is empty.
func wantFault(t *testing.T, m *Manager, text string) {
	t.Helper()
	if fault := m.Faults()["main"]; !strings.Contains(fault, text) || text == "" && fault != "" {
		t.Errorf("the fault is %q, want %q", fault, text)
	}
}

func TestStoreOfTheOriginalIsRefused(t *testing.T) {
	for _, name := range []string{"in the backup", "newer than the backup", "read-only at first"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				bucket := memory.New(time.Now, 1<<40)
				production, restored := restoredCopy(t, bucket, name != "newer than the backup")
				access := faults.New(bucket)
				if name == "read-only at first" {
					access.Add(faults.Rule{Op: faults.Put, Err: blobstore.ErrForbidden})
				}
				m, stop := runManager(t, restored, access, production)
				access.Heal()
				time.Sleep(time.Minute)
				wantFault(t, m, "node one confirms")

				puts := access.Calls(faults.Put)
				production.down.Store(true)
				time.Sleep(time.Hour)
				wantFault(t, m, "node one confirms")
				wantFault(t, production.Manager, "")
				wantGeneration(t, bucket, 1)
				if more := access.Calls(faults.Put) - puts; more > 0 {
					t.Errorf("%d writes after the refusal", more)
				}

				stop()
				m, _ = runManager(t, restored, access, production)
				wantFault(t, m, "")
				wantGeneration(t, bucket, 2)
			})
		})
	}
}

// slowDeletes lets the manager act on a refusal before the probe object is gone.
type slowDeletes struct{ blobstore.Store }

func (s slowDeletes) Delete(ctx context.Context, key string) error {
	time.Sleep(identityInterval + time.Second)
	return s.Store.Delete(ctx, key)
}

func TestRefusalLeavesNoProbeObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := memory.New(time.Now, 1<<40)
		production, restored := restoredCopy(t, bucket, true)
		access := faults.New(slowDeletes{bucket})
		access.Add(faults.Rule{Op: faults.Put, Err: blobstore.ErrForbidden})
		m, _ := runManager(t, restored, access, production)
		access.Heal()
		time.Sleep(time.Minute)
		wantFault(t, m, "node one confirms")
		wantGeneration(t, bucket, 1)
	})
}

func TestLaterRecoveryAsksNoFormerMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := memory.New(time.Now, 1<<40)
		production, restored := restoredCopy(t, bucket, true)
		production.down.Store(true)
		_, stop := runManager(t, restored, bucket, production)
		stop()
		restored.setGeneration(t, 3)
		runManager(t, restored, bucket, production)
		wantGeneration(t, bucket, 3)
		if n := production.asked.Load(); n != 1 {
			t.Errorf("asked %d times", n)
		}
	})
}

func TestSeesProbeRevealsNoOtherObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, bucket := newLog(t), memory.New(time.Now, 1<<40)
		m, _ := runManager(t, l, bucket, nil)
		if err := bucket.Put(t.Context(), probeKey(testNodeID, "write"), nil); err != nil {
			t.Fatal(err)
		}
		for _, nonce := range []string{"", "write", "../" + repository.IdentityKey, testNodeID} {
			if seen, err := m.SeesProbe(t.Context(), l.m.View().Stores("a")[0].ID, testNodeID, nonce); seen || err != nil {
				t.Errorf("%q: %v, %v", nonce, seen, err)
			}
		}
	})
}

func TestOwnerNoticesATakeover(t *testing.T) {
	for fault, change := range map[string]func(*repository.Identity){
		"Get a store back":   func(id *repository.Identity) { id.Generation = 1 << 50 },
		"says cluster other": func(id *repository.Identity) { id.Cluster = "other" },
	} {
		synctest.Test(t, func(t *testing.T) {
			l, bucket := newLog(t), memory.New(time.Now, 1<<40)
			m, _ := runManager(t, l, bucket, nil)
			id, _ := repository.ReadIdentity(t.Context(), bucket)
			change(&id)
			_ = bucket.Delete(t.Context(), repository.IdentityKey)
			if err := repository.WriteIdentity(t.Context(), bucket, id); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Second)
			wantFault(t, m, fault)
			if reason := l.m.View().Stores("a")[0].Unserved; !strings.HasSuffix(reason, m.Faults()["main"]) {
				t.Errorf("the cluster state has %q", reason)
			}
		})
	}
}

// A survivor shares its store with the recovered node, and receives the recovered state much later.
func TestSurvivorReturnsWithTheRecoveredState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		survivor, recovered, bucket := newLog(t), newLog(t), memory.New(time.Now, 1<<40)
		m, _ := runManager(t, survivor, bucket, nil)
		recovered.setGeneration(t, 2)
		runManager(t, recovered, bucket, nil)
		time.Sleep(10 * time.Minute)
		wantFault(t, m, "operator recover")
		survivor.setGeneration(t, 2)
		time.Sleep(time.Second)
		wantFault(t, m, "")
	})
}
