package gallery

import (
	"time"

	"loggia/internal/digest"
)

// RepositoryKey names the packs of one domain and one replica slot in one store.
type RepositoryKey struct {
	Store  StoreID `cbor:"1,keyasint"`
	Slot   int     `cbor:"2,keyasint"`
	Domain Domain  `cbor:"3,keyasint"`
}

// Segment is one immutable, sorted part of a repository's index.
type Segment struct {
	Epoch  uint64        `cbor:"1,keyasint"` // lease epoch of its writer; its key is i/<epoch>/<id>
	ID     digest.Digest `cbor:"2,keyasint,omitzero"`
	Size   int64         `cbor:"3,keyasint"` // bytes
	Chunks int64         `cbor:"4,keyasint"`
}

// MaxSegments limits the live segments of a repository. Merging normally keeps their number far lower.
const MaxSegments = 1024

// Condemnation is a list of objects that garbage collection has marked for deletion. They are treated as absent.
type Condemnation struct {
	Epoch uint64        `cbor:"1,keyasint"`          // log index of the Condemn command
	List  digest.Digest `cbor:"2,keyasint,omitzero"` // digest of the stored list of keys
	Time  time.Time     `cbor:"3,keyasint,omitzero"`
	Claim uint64        `cbor:"4,keyasint,omitempty"` // the collector's lease epoch; the list's key is g/<claim>/<list>
	// Began is the log index at which the mark phase started. The list accounts for all deletes up to that index.
	Began uint64 `cbor:"5,keyasint,omitempty" since:"3"`
	// Sweeping means that the objects may be deleted: the grace period is over, and no older writer relies on them.
	Sweeping bool `cbor:"6,keyasint,omitempty" since:"3"`
	// Keys is the list itself, separated by spaces, if the store had no space for it. The segments may then still name
	// its packs, so the repository is marked Unsure until they have been rewritten.
	Keys string `cbor:"7,keyasint,omitempty" since:"11"`
}

// MaxInlineKeys limits Condemnation.Keys to what fits into a command.
const MaxInlineKeys = 256

// Inline reports whether c is non-nil and its list is stored in Keys.
func (c *Condemnation) Inline() bool { return c != nil && c.Keys != "" }

// Repository is the cluster state of a repository. One without a row has epoch 0 and no segments.
type Repository struct {
	Key       RepositoryKey `cbor:"1,keyasint"`
	Epoch     uint64        `cbor:"2,keyasint"` // advanced by Condemn, and by a Compact that removes entries; fences older completions
	Segments  []Segment     `cbor:"3,keyasint,omitempty"`
	Condemned *Condemnation `cbor:"4,keyasint,omitempty"`
	// Changed is the log index at which the segments last changed, or a replica that relies on them last completed.
	Changed uint64             `cbor:"5,keyasint,omitempty" since:"3"`
	Claim   *Claim             `cbor:"6,keyasint,omitempty" since:"3"` // the lease for garbage collection or scrubbing
	Last    *Collection        `cbor:"7,keyasint,omitempty" since:"3"` // the latest garbage collection run
	Asked   *CollectionRequest `cbor:"8,keyasint,omitempty" since:"3"` // the latest operator request for a run
	Checked *Check             `cbor:"9,keyasint,omitempty" since:"4"` // scrub status
	// Checking means that Claim is held for a scrub or repair, not for garbage collection.
	Checking bool `cbor:"10,keyasint,omitempty" since:"4"`
	// Unsure means that the repository needs reindexing, usually after a recovery from an earlier state (C8). The
	// segments may list packs that no longer exist, and omit others that do. Until a node of the region has reindexed
	// it, writers do not deduplicate against the segments, and garbage collection does not run.
	Unsure bool    `cbor:"11,keyasint,omitempty" since:"9"`
	Repair *Repair `cbor:"12,keyasint,omitempty" since:"10"`
}

// Due reports whether an operator has requested a garbage collection run that has not happened yet.
func (r *Repository) Due() bool {
	return r.Asked != nil && (r.Last == nil || r.Last.Asked < r.Asked.Index)
}

// Tombstone records a deleted replica for garbage collection.
type Tombstone struct {
	Repository RepositoryKey `cbor:"1,keyasint"`
	Index      uint64        `cbor:"2,keyasint"` // log index of the removal
	Disk       DiskID        `cbor:"3,keyasint"`
	Root       digest.Digest `cbor:"4,keyasint,omitzero"` // zero if the replica never completed
	Time       time.Time     `cbor:"5,keyasint,omitzero"`
	Table      digest.Digest `cbor:"6,keyasint,omitzero" since:"3"` // zero if Root is zero
}
