package simulation

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"loggia/api/client"
	"loggia/blobstore"
	"loggia/internal/deltapolicy"
	"loggia/node/config"
	"loggia/testing/harness/faults"
)

func diskCacheOf(m *machine) config.DiskCache {
	return config.DiskCache{Size: 16 << 20, Path: m.conf.Data + ".cache"}
}

// cacheFaults damage a disk cache. They race with its node, and so ignore errors.
var cacheFaults = []struct {
	name  string
	apply func(dir string)
}{
	{"corrupt", func(dir string) {
		eachCacheFile(dir, func(data []byte) []byte {
			data[len(data)/2] ^= 1
			return data
		})
	}},
	{"truncated", func(dir string) { eachCacheFile(dir, func(data []byte) []byte { return data[:len(data)/2] }) }},
	{"missing", func(dir string) { _ = os.RemoveAll(dir) }},
}

func eachCacheFile(dir string, change func([]byte) []byte) {
	files, _ := filepath.Glob(filepath.Join(dir, "chunks/*/*"))
	for _, file := range append(files, filepath.Join(dir, "usage")) {
		if data, _ := os.ReadFile(file); len(data) > 0 {
			_ = os.WriteFile(file, change(data), 0o600)
		}
	}
}

func TestDiskCacheFetchesOnceAndSurvivesFaults(t *testing.T) {
	withDeltaCluster(t, []string{deltapolicy.Never, deltapolicy.Never}, func(c *deltaCluster) {
		m, e := c.nodes[0], c.publish(c.newDisk(1), "a", "b")
		c.stop(m)
		m.conf.DiskCache, m.conf.Memory.ReadCache = diskCacheOf(m), 0
		c.start(m)
		c.ready(m)
		dir := m.conf.DiskCache.Path

		// All that the node fetches from a store or a region is written to the cache.
		wantCopies := func(what string, copies int) {
			const written = "loggia_disk_cache_written_bytes_total"
			before := c.counter(m, written)
			var all sync.WaitGroup
			errs := make([]error, 3)
			for i := range errs {
				all.Go(func() {
					<-time.After(time.Duration(i/2) * time.Second)
					errs[i] = c.same(c.t.Context(), c.cl, e)
				})
			}
			all.Wait()
			if n := c.counter(m, written) - before; errors.Join(errs...) != nil || n < copies*len(e.disk) || n > copies*len(e.disk)*6/5 {
				c.t.Errorf("%s: %d bytes were fetched, want %d copies: %v", what, n, copies, errs)
			}
		}
		for _, source := range []string{"the store", "another region"} {
			wantCopies("an empty cache and "+source, 1)
			wantCopies("a full cache and "+source, 0)
			for _, fault := range cacheFaults {
				fault.apply(dir)
				wantCopies("a "+fault.name+" cache and "+source, 1)
			}

			c.check(errors.Join(os.RemoveAll(dir), os.WriteFile(dir, nil, 0o600)))
			wantCopies("an unusable cache and "+source, 0)
			c.awaitCode("disk-cache", true)
			c.check(os.Remove(dir))
			c.awaitCode("disk-cache", false)
			c.regions["a"].store.Add(faults.Rule{Err: blobstore.ErrForbidden})
		}
	})
}

func (c *deltaCluster) awaitCode(code string, listed bool) {
	c.await(2*time.Minute, "problem "+code, func() error {
		<-time.After(5 * time.Second)
		status, err := c.cl.Status(c.t.Context())
		if problems := fmt.Sprint(status.Problems); err == nil && strings.Contains(problems, code) != listed {
			err = errors.New(problems)
		}
		return err
	})
}

type notes struct{ strings.Builder }

func (n *notes) Notef(format string, args ...any) { fmt.Fprintf(n, format+"\n", args...) }

func TestPullNamesTheRegionThatItFallsBackTo(t *testing.T) {
	withDeltaCluster(t, []string{deltapolicy.Never, deltapolicy.Never}, func(c *deltaCluster) {
		var said notes
		cl, err := client.New(client.Options{
			Addresses: []string{"https://" + c.nodes[1].conf.Advertise, "https://" + c.nodes[0].conf.Advertise},
			Token:     c.token, CACert: c.ca, Notifier: &said,
			Dial: func(ctx context.Context, _, addr string) (net.Conn, error) {
				return c.regions["b"].person.Dial(ctx, addr)
			},
		})
		c.check(err)
		defer cl.Close()
		e := c.publish(c.newDisk(1), "a", "b")
		if c.check(c.same(c.t.Context(), cl, e)); said.Len() > 0 {
			c.t.Errorf("without an outage: %s", &said)
		}
		c.stop(c.nodes[1])
		if c.check(c.same(c.t.Context(), cl, e)); strings.Count(said.String(), "in region a") != 1 {
			c.t.Errorf("in an outage: %q", &said)
		}
	})
}
