package bare

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"loggia/diskformat"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/index"
	"loggia/transfer/pack"
)

// unpack brings the bytes of a disk to a file, each pack's behind those of the last and none where it belongs: packs are read with a request each,
// unpacked, hashed and written. Where there is an older image at hand only the packs that it lacks are read, and its own
// bytes are hashed and written for the others. The least that a pull does whose file is right, and is there after a power cut.
func (t *task) unpack(ctx context.Context) error { return t.unpackBy(ctx, (*unpacker).read) }

// unpackRelayed is unpack by way of a node: who reads is not who unpacks, and a connection with TLS lies between them.
func (t *task) unpackRelayed(ctx context.Context) error { return t.unpackBy(ctx, (*unpacker).relay) }

func (t *task) unpackBy(ctx context.Context, bring func(*unpacker, context.Context, []packed) error) (err error) {
	d, err := t.disk()
	if err != nil {
		return err
	}
	r, err := t.region(ctx, regionA)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.close()) }()
	out, err := os.OpenFile(t.out, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Sync(), out.Close()) }()
	u := &unpacker{region: r, out: out}
	packs, err := r.since(d.Before)
	if err == nil {
		err = bring(u, ctx, packs)
	}
	if err != nil || t.seed == "" {
		return err
	}
	return u.reuse(ctx, t.seed)
}

// packed is a pack of data and what lies in it.
type packed struct {
	index.Pack
	frames []pack.Frame
}

// since lists the packs of all segments but the oldest.
func (r *region) since(oldest int) (packs []packed, err error) {
	newer := len(r.view.Refs()) - oldest // the newest come first
	err = r.view.Packs(func(segment int, p index.Pack, dir *pack.Directory) error {
		if p.Kind != pack.Data || segment >= newer {
			return nil
		}
		frames := slices.Clone(dir.Frames)
		for i := range frames {
			frames[i].Chunks = slices.Clone(frames[i].Chunks)
		}
		packs = append(packs, packed{p, frames})
		return nil
	})
	return packs, err
}

// unpacker writes bytes one behind the other.
type unpacker struct {
	*region
	out *os.File
	end atomic.Int64
}

const (
	batch = 1 << 20  // bytes that are written at once
	often = 32 << 20 // bytes after which who wrote the last waits for the disk, while others go on
)

func (u *unpacker) write(b []byte) error {
	end := u.end.Add(int64(len(b)))
	at := end - int64(len(b))
	if _, err := u.out.WriteAt(b, at); err != nil || at/often == end/often {
		return err
	}
	return u.out.Sync()
}

// key names a pack's object.
func (u *unpacker) key(p packed) string { return u.view.Keys.Pack(p.Kind, p.Epoch, p.ID) }

// fetch reads an object into b, which has its length.
func (u *unpacker) fetch(ctx context.Context, key string, b []byte) error {
	r, err := u.view.Store.Get(ctx, key, 0, int64(len(b)))
	if err != nil {
		return err
	}
	_, err = io.ReadFull(r, b)
	return errors.Join(err, r.Close())
}

func (u *unpacker) read(ctx context.Context, packs []packed) error {
	g, ctx := errgroup.WithContext(ctx)
	next := make(chan packed, len(packs))
	for _, p := range packs {
		next <- p
	}
	close(next)
	for range blindly {
		g.Go(func() error {
			var content []byte
			for p := range next {
				content = slices.Grow(content[:0], int(p.Size))[:p.Size]
				if err := u.fetch(ctx, u.key(p), content); err != nil {
					return err
				}
				if err := u.open(p, content); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return g.Wait()
}

func (u *unpacker) relay(ctx context.Context, packs []packed) error {
	byKey := make(map[string]packed, len(packs))
	list := func(ctx context.Context, next func(object) error) error {
		for key, p := range byKey {
			if err := next(object{key: key, size: p.Size, read: func(b []byte) error { return u.fetch(ctx, key, b) }}); err != nil {
				return err
			}
		}
		return nil
	}
	for _, p := range packs {
		byKey[u.key(p)] = p
	}
	return relay(ctx, list, func(_ context.Context, key string, content []byte) error { return u.open(byKey[key], content) })
}

// open unpacks a pack, hashes its chunks and writes them.
func (u *unpacker) open(p packed, content []byte) error {
	room := make([]byte, batch+frame.MaxPlain+frame.Slack)
	n := 0 // bytes that wait in it
	var hasher chunk.Hasher
	for _, f := range p.frames {
		plain, err := frame.Decode(room[:n], content[f.Offset:f.End()], u.dec)
		if err != nil {
			return fmt.Errorf("pack %s: %w", p.ID.Short(), err)
		}
		for _, ref := range f.Chunks {
			hasher.Add(plain[n : n+int(ref.Length)])
			n += int(ref.Length)
		}
		hasher.IDs()
		if n < batch {
			continue
		}
		if err := u.write(room[:n]); err != nil {
			return err
		}
		n = 0
	}
	return u.write(room[:n])
}

// reuse brings as much of the image at hand as the packs lacked of its length.
func (u *unpacker) reuse(ctx context.Context, name string) error {
	seed, err := diskformat.Open(name, diskformat.Options{})
	if err != nil {
		return err
	}
	defer seed.Close()
	fetched := u.end.Load()
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(blindly)
	for at := int64(0); ctx.Err() == nil; {
		start, end, err := seed.NextData(at)
		if err != nil || start == end {
			return errors.Join(err, g.Wait())
		}
		at = min(end, start+batch)
		if fetched -= at - start; fetched > 0 {
			continue // instead of this there is what came
		}
		g.Go(func() error {
			b := make([]byte, at-start)
			if _, err := seed.ReadAt(b, start); err != nil {
				return err
			}
			var hasher chunk.Hasher
			for c := range slices.Chunk(b, int(chunk.DefaultParams().Average)) {
				hasher.Add(c)
			}
			hasher.IDs()
			return u.write(b)
		})
	}
	return g.Wait()
}
