package simulation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/google/uuid"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/transfer/buffer"
	"loggia/transfer/publish"
	"loggia/transfer/pull"
	"loggia/transfer/serve/servetest"
)

// book records the acknowledged versions. Each must exist until a user deletes it.
type book struct {
	mu       sync.Mutex
	versions []*entry
}

// entry is a version that the cluster has acknowledged.
type entry struct {
	name    string
	targets []string
	disk    servetest.Disk
	deleted bool // a deletion was attempted
	gone    bool // the deletion was acknowledged
}

func (b *book) add(e *entry) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.versions = append(b.versions, e)
}

// kept returns the versions whose deletion was never attempted.
func (b *book) kept() (out []*entry) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, e := range b.versions {
		if !e.deleted {
			out = append(out, e)
		}
	}
	return out
}

// gone returns the versions whose deletion was acknowledged.
func (b *book) gone() (out []*entry) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, e := range b.versions {
		if e.gone {
			out = append(out, e)
		}
	}
	return out
}

// take picks a kept version, and optionally marks it as being deleted.
func (b *book) take(r *rand.Rand, remove bool) *entry {
	all := b.kept()
	if len(all) == 0 {
		return nil
	}
	e := all[r.IntN(len(all))]
	b.mu.Lock()
	defer b.mu.Unlock()
	e.deleted = e.deleted || remove
	return e
}

// person is a simulated user, who works in a region until ctx ends.
type person struct {
	c       *cluster
	region  string
	r       *rand.Rand
	book    *book
	last    servetest.Disk
	serial  int
	targets []string // nil: random ones
}

func (p *person) work(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-time.After(time.Duration(p.r.IntN(60)) * time.Second):
		case <-ctx.Done():
			return
		}
		cl := p.c.client(p.region)
		switch n := p.r.IntN(10); {
		case n < 6:
			_ = p.publish(ctx, cl) // may fail because of a store fault or a lost quorum
		case n < 8:
			if e := p.book.take(p.r, true); e != nil {
				err := cl.DeleteVersion(ctx, "g", "i", e.name, client.Precondition{}) // after an error, the outcome is unknown
				p.book.mu.Lock()
				e.gone = err == nil
				p.book.mu.Unlock()
			}
		default:
			if e := p.book.take(p.r, false); e != nil {
				p.pull(ctx, cl, e)
			}
		}
		cl.Close()
	}
}

// publish publishes a new disk or a modified copy of the last one, and records it once acknowledged.
func (p *person) publish(ctx context.Context, cl *client.Client) error {
	d := p.last
	if d == nil || p.r.IntN(3) == 0 {
		d = servetest.Mixed(p.r, (1+p.r.IntN(8))<<19).Padded()
	} else {
		d = servetest.Change(p.r, d, 1+p.r.IntN(20))
	}
	p.serial++
	e := &entry{name: fmt.Sprintf("%d.0.%d", p.region[0], p.serial), targets: []string{p.region}, disk: d}
	for _, name := range regions {
		if name != p.region && p.r.IntN(2) == 0 {
			e.targets = append(e.targets, name)
		}
	}
	if p.targets != nil {
		e.targets = p.targets
	}
	id := uuid.NewString()
	ask := func(_ context.Context, fresh bool) (v1.UploadRequest, error) {
		if fresh {
			id = uuid.NewString()
		}
		return v1.UploadRequest{ID: id, Size: d.Size()}, nil
	}
	u, _, err := cl.PublishDisk(ctx, ask, d, publish.Options{Pool: buffer.New(32 << 20), Workers: 2, TempDir: p.c.dir}, func(string) {})
	if err != nil {
		return err
	}
	v := v1.Version{Gallery: "g", Image: "i", Name: e.name, Location: p.region, Disks: []v1.Disk{{LUN: gallery.LUNOS, Disk: u.Disk}}}
	for _, t := range e.targets {
		v.TargetRegions = append(v.TargetRegions, v1.TargetRegion{Name: t})
	}
	if _, err := cl.PutVersion(ctx, v, client.Precondition{}); err != nil {
		return err
	}
	p.last = d
	p.book.add(e)
	return nil
}

// pull fetches a version. It may fail, but must never return wrong data.
func (p *person) pull(ctx context.Context, cl *client.Client, e *entry) {
	if err := p.c.same(ctx, cl, e); errors.Is(err, errOther) {
		p.c.t.Errorf("%s in %s: %v", e.name, p.region, err)
	}
}

var errOther = errors.New("other bytes than were published")

// same pulls a version and compares it.
func (c *cluster) same(ctx context.Context, cl *client.Client, e *entry) error {
	v, err := cl.Version(ctx, "g", "i", e.name, "")
	if err != nil {
		return err
	}
	root, err := digest.Parse(v.Disks[0].Root)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp(c.dir, "pull")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	out := filepath.Join(dir, "disk")
	if _, err := pull.Run(ctx, cl.Disk("g", "i", e.name, gallery.LUNOS), pull.Options{Root: root, Out: out, NoSync: true, TempDir: c.dir}); err != nil {
		return err
	}
	got, err := os.ReadFile(out)
	if err != nil {
		return err
	}
	if !bytes.Equal(got, e.disk) {
		return errOther
	}
	return nil
}
