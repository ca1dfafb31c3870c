package lazy

import (
	"context"
	"errors"
	"time"

	"loggia/internal/chunkcache"
	"loggia/transfer/manifest"
)

// This file keeps leaves in the chunk cache, because a cached chunk cannot be found without its leaf.

const (
	leafBytesPerChunk = 36 // an id and a length
	// manifestShare keeps FillManifest to manifests that take at most 1/manifestShare of the cache.
	manifestShare = 10
)

// localExtents returns the chunks of a span without the network, or errNotStored.
func (d *Disk) localExtents(s span) ([]extent, error) {
	extents, err := d.leaves.extents(d.outline.root, s)
	if errors.Is(err, errNotStored) && d.loadLeaf(s) {
		return d.leaves.extents(d.outline.root, s)
	}
	return extents, err
}

// loadLeaf reports whether the process has a leaf, after copying it from the cache if necessary. The copy outlasts an eviction.
func (d *Disk) loadLeaf(s span) bool {
	if d.leaves.has(s.ID) {
		return true
	}
	node, err := d.cache.Load(s.ID, manifest.MaxNode)
	if err != nil {
		d.readWarning.Do(func() { d.log.Warn("cannot use a cached part of the manifest; fetching it again", "error", err) })
	}
	if node != nil {
		d.leaves.put(s.ID, node)
	}
	return node != nil
}

// cacheLeaves stores or refreshes those of the leaves that the process has.
func (d *Disk) cacheLeaves(spans ...span) {
	for _, s := range spans {
		if d.cache.Touch(s.ID) {
			continue
		}
		if node, err := d.leaves.Node(d.ctx, s.ID); err == nil {
			d.store([]chunkcache.Chunk{{ID: s.ID, Data: node}})
		}
	}
}

// noteLeafUse keeps a leaf as recently used as its chunks, although reads take it from memory.
func (d *Disk) noteLeafUse(s span) {
	if d.alwaysWhole {
		return
	}
	minute := time.Now().Unix() / 60
	if last, _ := d.leafUses.Load(s.Span); last != minute {
		d.leafUses.Store(s.Span, minute)
		d.fetches.Go(func() { d.cacheLeaves(s) })
	}
}

// FillManifest fetches the leaves that the cache lacks, so that chunks which were cached for another version or by an
// earlier release can be read without the source. It pauses while reads wait for the network. It does nothing if the cache
// was empty at the start, or if the manifest would take more than 10% of it.
func (d *Disk) FillManifest(ctx context.Context) error {
	if d.alwaysWhole || !d.wasWarm || d.outline.root.Chunks*leafBytesPerChunk > d.cacheSize/manifestShare {
		return nil
	}
	for i, s := range d.outline.spans {
		if err := d.yieldToReads(ctx); err != nil {
			return err
		}
		if !d.loadLeaf(s) {
			if _, err := d.extentsOf(ctx, s, d.outline.spans[i+1:]); err != nil {
				return err
			}
		}
		d.cacheLeaves(s)
	}
	return nil
}
