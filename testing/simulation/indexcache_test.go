package simulation

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/chunkcache"
	"loggia/internal/diskspace"
	"loggia/internal/hostfs"
	"loggia/transfer/buffer"
	"loggia/transfer/publish"
	"loggia/transfer/serve/servetest"
)

// A client that knows only the node with the full index cache notices nothing, as long as that node's neighbor has room.
func TestNeighborSubstitutesForAFullIndexCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		full := map[*machine]*atomic.Bool{}
		c := foundWith(t, 1, func(m *machine, _ *region) {
			isFull := new(atomic.Bool)
			full[m] = isFull
			m.conf.Collection.Grace = time.Second
			m.indexSpace = diskspace.New(t.TempDir(), new(chunkcache.Cache))
			m.indexSpace.SpaceOf = func(string) (hostfs.Space, error) {
				if isFull.Load() {
					return hostfs.Space{Total: 1 << 30, Free: 1 << 20}, nil
				}
				return hostfs.Space{Total: 1 << 30, Free: 1 << 30}, nil
			}
		}, "a1", "b1", "b2")
		c.prepare()
		crowded, neighbor := c.nodes[1], c.nodes[2]
		home, cl := c.client("a"), c.clientOf("b", crowded)
		defer home.Close()
		defer cl.Close()
		r := rand.New(rand.NewPCG(1, 1))
		upload := func() error {
			options := publish.Options{Pool: buffer.New(32 << 20), Workers: 1, TempDir: c.dir}
			_, _, err := cl.PublishDisk(t.Context(), nil, servetest.Solid(r, 128<<10), options, nil)
			return err
		}
		awaitPullCheck := func(m *machine, want int) {
			t.Helper()
			c.await(30*time.Second, "/pullz of "+m.name, func() error {
				if status, body := c.fetchFrom(m, "/pullz"); status != want {
					return fmt.Errorf("%d %s", status, body)
				}
				return nil
			})
		}
		collect := func() (last v1.Collection) {
			_, err := cl.Collect(t.Context(), v1.CollectRequest{Region: "b"})
			c.require(err)
			<-time.After(15 * time.Second)
			all, err := cl.Collections(t.Context(), "b", "")
			c.require(err)
			return all.Value[0]
		}

		full[crowded].Store(true)
		awaitPullCheck(crowded, http.StatusServiceUnavailable)
		for serial := range 2 {
			c.require(c.same(t.Context(), cl, c.publishTo(home, serial+1, "a", "b")))
			if last := collect(); last.State != string(gallery.CollectionDone) {
				t.Errorf("the collection: %+v", last)
			}
		}
		c.require(upload())
		c.require(cl.Check(t.Context(), "b", v1.CheckRequest{}, func(v1.CheckEvent) error { return nil }))

		full[neighbor].Store(true) // now each node tries, and reports the cause
		awaitPullCheck(crowded, http.StatusOK)
		if err := upload(); !errors.Is(err, gallery.ErrLimit) {
			t.Errorf("a publish without any room: %v", err)
		}
		c.stop(neighbor)
		if last := collect(); last.State != string(gallery.CollectionStopped) {
			t.Errorf("the collection of the only node: %+v", last)
		}

		full[crowded].Store(false)
		c.require(upload())
	})
}

func TestSharedIndexCacheIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		c := foundWith(t, 1, func(m *machine, _ *region) { m.conf.IndexCache.Path = dir }, "c1", "c2")
		second := c.nodes[1]
		if p := c.awaitProblem(true, "index", second.conf.Advertise); p.Code != "index-cache-shared" {
			t.Errorf("%+v", p)
		}
		c.stop(second)
		second.conf.IndexCache.Path = ""
		c.start(second)
		c.ready(second)
		c.awaitProblem(false, "index", second.conf.Advertise)
	})
}
