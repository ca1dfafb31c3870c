package repository

import (
	"container/list"
	"context"
	"sync"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/index"
	"loggia/transfer/pack"
)

const (
	// DefaultNodes is the size of a NodeCache that serves a process, in bytes: both trees of some versions that were just written, or are being read.
	DefaultNodes = 12 << 20
	// ownNodes is the size of that which a View or a Writer has for itself where its repository has none.
	ownNodes = 7 << 20
	// windowSize is what is read of a pack of nodes at once, in bytes: the root, the way to a leaf and its neighbours were written one
	// after another, and are asked for one after another.
	windowSize = 1 << 20
)

// NodeCache keeps what was read or written of trees last, up to a number of bytes. One serves all repositories of a process, so trees take no
// more memory where there are many; what one domain has of it no other can see. It is safe for many goroutines.
type NodeCache struct {
	limit int

	mu     sync.Mutex
	size   int
	recent *list.List // of *cached, the last used in front
	held   map[cacheKey]*list.Element
}

// cacheKey names something by what it is: within a repository the same name is always the same bytes.
type cacheKey struct {
	repo string // its keys' prefix
	kind cacheKind
	id   digest.Digest
}

type cacheKind byte

const (
	plainFrame  cacheKind = iota // a frame as it unpacks, by its id
	singleNode                   // a node, by its chunk's id
	writtenPack                  // a pack of nodes as it was written, by its id
	readWindow                   // a range of one as the store gave it, which may be damaged
)

type cached struct {
	key cacheKey
	off int64 // of a range
	b   []byte
}

// NewNodeCache makes a cache of so many bytes.
func NewNodeCache(limit int) *NodeCache {
	return &NodeCache{limit: limit, recent: list.New(), held: make(map[cacheKey]*list.Element)}
}

// get returns what is there, or the zero value. Its bytes never change.
func (c *NodeCache) get(k cacheKey) cached {
	c.mu.Lock()
	defer c.mu.Unlock()
	e, ok := c.held[k]
	if !ok {
		return cached{}
	}
	c.recent.MoveToFront(e)
	return *e.Value.(*cached)
}

// put keeps x in the place of what has its name. What was used last stays, however long it is.
func (c *NodeCache) put(x cached) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e, ok := c.held[x.key]; ok {
		c.drop(e)
	}
	c.held[x.key] = c.recent.PushFront(&x)
	c.size += len(x.b)
	for c.size > c.limit && c.recent.Len() > 1 {
		c.drop(c.recent.Back())
	}
}

// drop is called with c.mu held.
func (c *NodeCache) drop(e *list.Element) {
	x := c.recent.Remove(e).(*cached)
	delete(c.held, x.key)
	c.size -= len(x.b)
}

// within returns the n bytes of a pack that begin at off; nil: not all of them are in the range.
func (x cached) within(off, n int64) []byte {
	lo := off - x.off
	if lo < 0 || lo+n > int64(len(x.b)) {
		return nil
	}
	return x.b[lo : lo+n : lo+n]
}

// cache is what a View or a Writer keeps nodes in.
func (r *Repository) cache() *NodeCache {
	if r.Nodes != nil {
		return r.Nodes
	}
	return NewNodeCache(ownNodes)
}

func (r *Repository) cacheKey(k cacheKind, id digest.Digest) cacheKey {
	return cacheKey{r.Keys.Prefix(), k, id}
}

// node returns a chunk of the frame of loc, checked.
func (c *NodeCache) node(ctx context.Context, r *Repository, loc index.Location, id chunk.ID) ([]byte, error) {
	k := r.cacheKey(plainFrame, loc.FrameID)
	plain := c.get(k).b
	if plain == nil {
		var err error
		if plain, err = c.read(ctx, r, loc); err != nil {
			return nil, err
		}
		c.put(cached{key: k, b: plain})
	}
	return cut(plain, id, loc.PlainOffset, loc.Length)
}

// read unpacks a frame. One of nodes brings what lies around it along.
func (c *NodeCache) read(ctx context.Context, r *Repository, loc index.Location) ([]byte, error) {
	if loc.Kind != pack.Nodes || loc.FrameStored > windowSize {
		return r.plainFrame(ctx, loc)
	}
	within := func(x cached) []byte { return x.within(loc.FrameOffset, int64(loc.FrameStored)) }
	w := c.get(r.cacheKey(readWindow, loc.Pack))
	for _, x := range []cached{c.get(r.cacheKey(writtenPack, loc.Pack)), w} {
		if stored := within(x); stored != nil && r.checkFrame(loc, stored) == nil {
			return r.unpack(ctx, loc, stored)
		}
	}
	w = w.moved(loc)
	w.key = r.cacheKey(readWindow, loc.Pack)
	if err := r.readRange(ctx, loc, w.off, w.b); err != nil {
		return r.plainFrame(ctx, loc) // what lies around it may be gone
	}
	c.put(w)
	stored := within(w)
	if err := r.checkFrame(loc, stored); err != nil {
		return nil, err
	}
	return r.unpack(ctx, loc, stored)
}

// moved is the range to be read for a frame that does not lie in x: onwards from there where x came before, else around it.
func (x cached) moved(loc index.Location) cached {
	off := loc.FrameOffset
	if x.b == nil || off < x.off {
		off = max(off/windowSize*windowSize, off+int64(loc.FrameStored)-windowSize)
	}
	off = max(0, min(off, loc.PackSize-windowSize))
	return cached{off: off, b: make([]byte, min(windowSize, loc.PackSize-off))}
}

// remember keeps a pack of nodes that was just written: who copies or reads the version asks for all of it, mostly at once.
func (r *Repository) remember(kind pack.Kind, id digest.Digest, object []byte) {
	if r.Nodes != nil && kind == pack.Nodes {
		r.Nodes.put(cached{key: r.cacheKey(writtenPack, id), b: append([]byte(nil), object...)})
	}
}

// remembered fills b from the pack of loc where that part of it is in memory.
func (r *Repository) remembered(loc index.Location, off int64, b []byte) bool {
	if r.Nodes == nil || loc.Kind != pack.Nodes {
		return false
	}
	have := r.Nodes.get(r.cacheKey(writtenPack, loc.Pack)).within(off, int64(len(b)))
	return have != nil && copy(b, have) == len(b)
}
