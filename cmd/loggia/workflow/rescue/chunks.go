package rescue

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"sync"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"loggia/gallery"
	"loggia/node/data/catalog"
	"loggia/transfer/buffer"
	"loggia/transfer/bundle"
	"loggia/transfer/chunk"
	"loggia/transfer/codec"
	"loggia/transfer/frame"
	"loggia/transfer/index"
	"loggia/transfer/manifest"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

const (
	// cacheBytes is the size of the chunk cache. The cache keeps all chunks of the most recently read frames, because a
	// disk usually needs them next.
	cacheBytes = 32 << 20
	// maxStoredFrame is more than the largest frame that a node writes.
	maxStoredFrame = 2 * frame.MaxPlain
	// readMemory is the buffer memory for the requests to one repository. Requests to a store with a long round-trip
	// time may also use spare memory.
	readMemory = 32 << 20
)

// OpenDisk returns a disk that is read from the stores as it is needed. Its size is checked unless d.Size is 0. ctx
// applies to all its reads, and must last as long as the Rescue.
func (r *Rescue) OpenDisk(ctx context.Context, d catalog.Disk) (*Disk, error) {
	from, err := r.openDomain(ctx, d.Domain)
	if err != nil {
		return nil, err
	}
	disk, err := r.scratch.Disk(ctx, d.Root, from)
	if err != nil {
		return nil, Classify(err)
	}
	if d.Size != 0 && disk.Size() != d.Size {
		return nil, damageError("", "the disk has %d bytes, but its entry says %d", disk.Size(), d.Size)
	}
	return &Disk{Disk: disk, chunks: from}, nil
}

// Classify gives the kind ErrVerification to an error that is caused by missing or invalid data, such as a manifest
// that is intact but invalid. It returns other errors unchanged.
func Classify(err error) error {
	if repository.Unreadable(err) || errors.Is(err, manifest.ErrVersion) {
		return &gallery.Error{Kind: gallery.ErrVerification, Err: err}
	}
	return err
}

func (r *Rescue) openDomain(ctx context.Context, domain gallery.Domain) (*chunks, error) {
	if c := r.domains[domain]; c != nil {
		return c, nil
	}

	var key repository.KeySource
	if domain.Encrypted() {
		if r.dataKeys[domain] == nil {
			return nil, &gallery.Error{Kind: gallery.ErrKeyUnavailable, Message: "the disk is encrypted: " + r.keyError(domain).Error()}
		}
		key = dataKey{r.dataKeys[domain]}
	}

	if err := errors.Join(r.listRepositories(ctx), r.openScratch(ctx)); err != nil {
		return nil, err
	}

	c := &chunks{cache: r.cache, failed: map[*repo]error{}}
	for i, in := range r.repositories {
		if in.domain != domain {
			continue
		}
		err := in.open(ctx, repository.Options{
			Cache:      filepath.Join(r.dir, strconv.Itoa(i)),
			Pool:       r.spare.NewPool(readMemory),
			Decoder:    r.decoder,
			Encryption: key,
		})
		if err != nil {
			return nil, err
		}
		c.repos = append(c.repos, in)
	}

	r.domains[domain] = c
	return c, nil
}

func (r *Rescue) openScratch(ctx context.Context) (err error) {
	if r.scratch != nil {
		return nil
	}
	if r.dir, err = os.MkdirTemp(r.o.TempDir, ".loggia-rescue-"); err != nil {
		return fmt.Errorf("create a directory for the index: %w", err)
	}
	if r.decoder, err = codec.NewDecoder(max(4, r.o.Budget.Cores())); err != nil {
		return err
	}
	r.cache = newCache()
	if r.share == nil {
		if r.share, err = r.o.Budget.Join(ctx, 0); err != nil {
			return err
		}
	}
	r.spare = buffer.SpareOf(r.share)
	r.scratch, err = bundle.NewScratch(r.dir)
	return err
}

// dataKey implements repository.KeySource.
type dataKey struct{ key *frame.Key }

func (k dataKey) DataKey(context.Context) (*frame.Key, error) { return k.key, nil }

// chunks reads each chunk of one domain from the first repository that has it intact. It implements bundle.Chunks.
type chunks struct {
	repos []*repo
	cache *cache

	mu     sync.Mutex
	failed map[*repo]error // repositories whose store is down; they are skipped, since a retry would only take time
}

func (c *chunks) Node(ctx context.Context, id chunk.ID) ([]byte, error) { return c.read(ctx, id) }

func (c *chunks) ReadChunks(ctx context.Context, refs []chunk.Ref, dst []byte) error {
	c.prefetch(ctx, refs)
	for _, ref := range refs {
		data, err := c.read(ctx, ref.ID)
		if err != nil {
			return err
		}
		if len(data) != int(ref.Length) {
			return damageError("", "chunk %s has %d bytes, but the manifest says %d", ref.ID.Short(), len(data), ref.Length)
		}
		dst = dst[copy(dst, data):]
	}
	return nil
}

// read returns a verified chunk. It reports the chunk as lost only if every store could be searched; otherwise it
// returns the error of a store.
func (c *chunks) read(ctx context.Context, id chunk.ID) ([]byte, error) {
	if data, ok := c.cache.get(id); ok {
		return data, nil
	}
	var unsearched error
	for part := range len(repo{}.parts) {
		for _, in := range c.repos {
			data, err := c.readUnlessFailed(ctx, in, part, id)
			if data != nil || ctx.Err() != nil {
				return data, ctx.Err()
			}
			unsearched = cmp.Or(unsearched, err)
		}
	}
	if unsearched != nil {
		return nil, unsearched
	}
	for _, in := range c.repos {
		if denial := in.denied.Load(); denial != nil {
			return nil, storeError(in.store.Name, *denial)
		}
	}
	return nil, damageError("", "chunk %s is damaged or missing in every store; add another region's store with --store", id.Short())
}

func (c *chunks) readUnlessFailed(ctx context.Context, in *repo, part int, id chunk.ID) ([]byte, error) {
	if err := c.failure(in); err != nil {
		return nil, err
	}
	data, err := c.readFrom(ctx, in, part, id)
	if err == nil || ctx.Err() != nil {
		return data, nil
	}
	return nil, c.markFailed(in, err)
}

// failure returns the error with which a repository's store has failed, if it has.
func (c *chunks) failure(in *repo) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.failed[in]
}

func (c *chunks) markFailed(in *repo, err error) error {
	err = storeError(in.store.Name, err)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.failed[in] = err
	return err
}

// readFrom tries each pack that one part of a repository's index has for a chunk. It returns nil if none has it intact.
func (c *chunks) readFrom(ctx context.Context, in *repo, part int, id chunk.ID) ([]byte, error) {
	view, err := in.parts[part]()
	if err != nil {
		return nil, err
	}
	tried := map[index.Pack]bool{}
	untried := view.Without(func(p index.Pack) bool { return tried[p] })
	for {
		loc, found, err := untried.Lookup(id)
		if err != nil || !found {
			return nil, err
		}
		data, err := c.readFrame(ctx, in, loc, id)
		if data != nil || err != nil {
			return data, err
		}
		tried[loc.In()] = true
	}
}

// readFrame caches the intact chunks of a frame, and returns the wanted one if it is among them.
func (c *chunks) readFrame(ctx context.Context, in *repo, loc index.Location, wanted chunk.ID) (data []byte, err error) {
	refs, err := loc.Chunks()
	if err != nil {
		return nil, err
	}

	var plain int64
	for _, ref := range refs {
		plain += int64(ref.Length)
	}
	if loc.FrameStored > maxStoredFrame || plain != int64(loc.FramePlain) {
		return nil, nil
	}

	one := &pack.Directory{Frames: []pack.Frame{{
		ID:     loc.FrameID,
		Offset: loc.FrameOffset,
		Stored: loc.FrameStored,
		Plain:  loc.FramePlain,
		Chunks: refs,
	}}}

	all := func(chunk.ID) (bool, error) { return true, nil }
	err = in.reader.Salvage(ctx, loc.In(), one, all, func(id chunk.ID, intact []byte) error {
		intact = bytes.Clone(intact)
		c.cache.add(id, intact)
		if id == wanted {
			data = intact
		}
		return nil
	})
	if in.noteDenial(ctx, err) {
		return nil, nil
	}
	return data, err
}

// cache holds the most recently used chunks. It is safe for concurrent use.
type cache struct {
	mu     sync.Mutex
	chunks *simplelru.LRU[chunk.ID, []byte]
	bytes  int
}

// cacheOverhead is the memory that the cache needs for each chunk besides its data, in bytes.
const cacheOverhead = 200

func newCache() *cache {
	c := &cache{}
	evicted := func(_ chunk.ID, data []byte) { c.bytes -= len(data) + cacheOverhead }
	c.chunks, _ = simplelru.NewLRU(math.MaxInt, evicted) // fails only for a size below 1
	return c
}

func (c *cache) get(id chunk.ID) ([]byte, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.chunks.Get(id)
}

func (c *cache) add(id chunk.ID, data []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.chunks.Contains(id) {
		return
	}
	c.chunks.Add(id, data)
	c.bytes += len(data) + cacheOverhead
	for c.bytes > cacheBytes {
		c.chunks.RemoveOldest()
	}
}
