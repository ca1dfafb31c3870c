package stores

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"loggia/blobstore"
	"loggia/blobstore/filesystem"
	"loggia/blobstore/metrics"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/config"
	"loggia/node/nodetest"
	"loggia/transfer/repository"
)

// mountRig runs a Manager in virtual time, with a registered store on a real directory. Renames stand in for mounts.
type mountRig struct {
	*testing.T
	log     *log
	path    string
	id      gallery.StoreID
	manager *Manager
	served  sync.Map // store id to blobstore.Store
	stop    func()
}

func newMountRig(t *testing.T) *mountRig {
	r := &mountRig{T: t, log: newLog(t), path: filepath.Join(t.TempDir(), "mount"), id: "dddddddd-0000-4000-8000-000000000001"}
	s, err := filesystem.Open(r.path, filesystem.Options{})
	r.must(err)
	defer s.Close()
	r.must(repository.WriteIdentity(t.Context(), s,
		repository.Identity{Cluster: string(r.log.m.View().Cluster().ID), Generation: 1, Region: "a", Store: string(r.id)}))
	_, err = r.log.Report(t.Context(), &command.StorePut{Store: gallery.Store{ID: r.id, Region: "a", Name: "main",
		Class: "standard", Kind: gallery.KindFilesystem, Location: r.path, State: gallery.StoreOK}})
	r.must(err)
	counters, err := metrics.New(prometheus.NewRegistry())
	r.must(err)
	r.manager = New(Options{Self: "00000001-0000-4000-8000-000000000001", Region: "a",
		Stores: []config.Store{{Name: "main", Kind: "filesystem", Class: "standard", Path: r.path, Reserve: 1}},
		State:  r.log.m, Reads: nodetest.Barrier(nil), Reports: r.log, Metrics: counters, Log: slog.New(slog.DiscardHandler),
		Ready:    func(id gallery.StoreID, s blobstore.Store) { r.served.Store(id, s) },
		Withdraw: func(id gallery.StoreID) { r.served.Delete(id) },
	})
	r.manager.o.Dial = func(c config.Store) (blobstore.Store, error) {
		s, err := r.manager.dirs.open(c, nil)
		if err != nil {
			return nil, err
		}
		return virtualClock{s}, nil
	}
	return r
}

// virtualClock keeps the probe from comparing the virtual time with that of real files.
type virtualClock struct{ blobstore.Store }

func (virtualClock) Time(context.Context) (time.Time, error) { return time.Now(), nil }

func (r *mountRig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *mountRig) start() {
	ctx, cancel := context.WithCancel(r.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = r.manager.Run(ctx) })
	r.stop = func() {
		cancel()
		running.Wait()
	}
	time.Sleep(time.Second)
}

func (r *mountRig) unmount() {
	r.must(errors.Join(os.Rename(r.path, r.path+".data"), os.Mkdir(r.path, 0o700)))
}

// mount fails if the mount point is not empty. The directories get new inodes.
func (r *mountRig) mount() {
	r.Helper()
	r.must(os.Remove(r.path))
	r.must(os.CopyFS(r.path, os.DirFS(r.path+".data")))
}

func (r *mountRig) wantInService() {
	r.Helper()
	time.Sleep(2 * mountInterval)
	s, ok := r.served.Load(r.id)
	if !ok {
		r.Fatalf("the store is not in service: %v", r.manager.Faults())
	}
	r.must(s.(blobstore.Store).Put(r.Context(), "a", nil))
	if state := r.log.m.View().Store(r.id).State; state != gallery.StoreOK {
		r.Errorf("the store is %s", state)
	}
}

func TestRemountedStoreReturns(t *testing.T) {
	for _, away := range []time.Duration{0, 10 * time.Second, 35 * time.Second, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			r := newMountRig(t)
			r.start()
			defer r.stop()
			r.unmount()
			time.Sleep(away)
			if state := r.log.m.View().Store(r.id).State; away >= time.Minute && state != gallery.StoreUnavailable {
				t.Errorf("the missing store is %s", state)
			}
			r.mount()
			r.wantInService()
		})
	}
}

func TestStoreThatIsMountedAfterTheStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMountRig(t)
		r.unmount()
		r.must(r.manager.CheckUnowned(t.Context()))
		r.start()
		defer r.stop()
		time.Sleep(5 * time.Minute)
		if fault := r.manager.Faults()["main"]; !strings.Contains(fault, "not mounted") {
			t.Errorf("the fault is %q", fault)
		}
		r.mount()
		r.wantInService()
	})
}

func TestAnotherStoreOnTheMountPointIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMountRig(t)
		r.start()
		defer r.stop()
		r.unmount()
		other, err := filesystem.Open(r.path, filesystem.Options{})
		r.must(err)
		defer other.Close()
		r.must(repository.WriteIdentity(t.Context(), other, repository.Identity{Cluster: "other", Generation: 1, Region: "a", Store: "b"}))
		time.Sleep(time.Minute)
		if _, served := r.served.Load(r.id); served || !strings.Contains(r.manager.Faults()["main"], "another owner") {
			t.Errorf("served: %v, faults: %v", served, r.manager.Faults())
		}
	})
}
