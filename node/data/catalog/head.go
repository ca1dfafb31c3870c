package catalog

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"loggia/gallery"
)

// These limits keep a head below MaxObject.
const (
	// MaxGroups limits Head.Groups. A catalog with more definitions has a head without them.
	MaxGroups = 20_000
	// MaxDropped limits Recovery.Dropped.
	MaxDropped = 10_000
)

// Head identifies the store that a catalog belongs to, and records what the catalog must contain to be complete.
type Head struct {
	Store  gallery.StoreID    `json:"store"`
	Region gallery.RegionName `json:"region"`
	// Groups holds the result of PackGroups. Release 0.7.0 does not write it.
	Groups []byte `json:"groups,omitempty"`
	// Recovery is set if the cluster has been recovered. Release 0.7.0 does not write it.
	Recovery *Recovery `json:"recovery,omitempty"`
}

// Recovery records what a recovered cluster has found in the catalog of the earlier generations. That catalog is removed
// piece by piece, so these facts could not be derived from it again.
type Recovery struct {
	// Time is that of the state from which the cluster was recovered.
	Time time.Time `json:"time"`
	// Ancestors lists the earlier generations that this one is known to descend from.
	Ancestors []uint64 `json:"ancestors,omitempty"`
	// Last is the position of the earlier catalog, if that was newer than the recovered state.
	Last Position `json:"last,omitzero"`
	// Inherited is the generation of the earlier catalog. It had itself kept any entries of generations below that.
	Inherited uint64 `json:"inherited,omitempty"`
	// Included has a time for each earlier generation with entries in the store. All states that were recovered since
	// that generation include its history up to that time.
	Included map[uint64]time.Time `json:"included,omitempty"`
	// Forks has an index for each earlier generation whose catalog was written from another history than the recovered
	// state, as after a revert to a VM snapshot. Both histories have the Raft entries up to that index.
	Forks map[uint64]uint64 `json:"forks,omitempty"`
	// Kept is the KeptSum of the entries of earlier generations that stay in the store, and KeptCount is their number.
	Kept      Hash `json:"kept"`
	KeptCount int  `json:"keptCount,omitempty"`
	// Dropped has the ids of the versions that the recovered state has in this store, and that the earlier catalog lacked.
	// An id stays after the restore of an older backup, as long as the store keeps the entry from the abandoned restore.
	Dropped []Hash `json:"dropped,omitempty"`
	// Incomplete means that the earlier catalog may lack those entries for another reason than a deletion: it did not
	// match its head, or its writer never knew the versions.
	Incomplete bool `json:"incomplete,omitempty"`
	// Regions lists those of the recovered state. It tells a region that was removed since from one that the state never had.
	Regions []gallery.RegionName `json:"regions,omitempty"`
}

// Writer describes the cluster state from which an entry was written.
type Writer struct {
	Generation      uint64
	Time, Recovered time.Time // as in Entry
}

// WriterOf returns the writer of an entry.
func WriterOf(k Key, e Entry) Writer { return Writer{k.Generation, e.Time, e.Recovered} }

// descendsFrom reports whether the recovered state continues a writer's generation. It does not if that generation was
// itself restored from a backup and then abandoned, as when an operator first tries a backup that is too old.
func (r *Recovery) descendsFrom(w Writer) bool {
	return w.Recovered.IsZero() || slices.Contains(r.Ancestors, w.Generation)
}

// KnownTo reports whether w, the writer of an earlier generation's entry, knew of a change that the recovered state
// has and that was made at the given time. Only then is it significant that the entry lacks the change.
func (r *Recovery) KnownTo(w Writer, at time.Time) bool {
	return !at.After(w.Time) && (r.descendsFrom(w) || !at.After(w.Recovered))
}

// Outdated reports whether an earlier generation's entry has a change from the given time only because its writer w, an
// abandoned generation, inherited the change from its backup. The recovered state covers that time too, and knows
// whether the change still applies.
func (r *Recovery) Outdated(w Writer, at time.Time) bool {
	return !r.descendsFrom(w) && !at.After(w.Recovered) && !at.After(r.Time)
}

// KeptSum returns the value of Recovery.Kept for a set of objects.
func KeptSum(keys []Key) Hash {
	sums := make([]Hash, len(keys))
	for i, k := range keys {
		sums[i] = HashOf(k.String())
	}
	return HeadSum(sums)
}

// MarshalText implements encoding.TextMarshaler.
func (h Hash) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, h[:]), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (h *Hash) UnmarshalText(text []byte) error {
	*h = parseHash(string(text))
	if h.String() != string(text) {
		return fmt.Errorf("%.40q is not a hash of 32 lower-case hex digits", text)
	}
	return nil
}

// Group is the checksum of one definition's entry together with the entries of its versions in the same domain. When a
// catalog does not match its head, the groups tell a reader which definitions are affected.
type Group struct {
	Definition [8]byte // the start of the definition's id
	Gallery    [4]byte // the start of its gallery's id
	Sum        [8]byte // the start of the HeadSum of the entries
}

const groupSize = 20

// NewGroup returns the group of a definition whose entries have these sums. It sorts the sums.
func NewGroup(definition, gallery Hash, sums []Hash) Group {
	sum := HeadSum(sums)
	return Group{[8]byte(definition[:]), [4]byte(gallery[:]), [8]byte(sum[:])}
}

// PackGroups encodes groups for a head. It returns nil if there are more than MaxGroups, and it sorts its argument.
func PackGroups(groups []Group) (packed []byte) {
	if len(groups) > MaxGroups {
		return nil
	}
	slices.SortFunc(groups, func(a, b Group) int { return bytes.Compare(a.Definition[:], b.Definition[:]) })
	for _, g := range groups {
		packed = append(packed, slices.Concat(g.Definition[:], g.Gallery[:], g.Sum[:])...)
	}
	return packed
}

// UnpackGroups reverses PackGroups for a head that Decode has returned.
func UnpackGroups(packed []byte) (groups []Group) {
	for b := range slices.Chunk(packed, groupSize) {
		groups = append(groups, Group{[8]byte(b), [4]byte(b[8:]), [8]byte(b[12:])})
	}
	return groups
}

// Covers reports whether a catalog matches its head: the newest keys of one cluster must be exactly those that the head
// was written for. It ignores the entries of generations before the head's.
func Covers(head Key, newest map[Subject]Key) bool {
	var sums []Hash
	for _, k := range newest {
		if k.Kind != KindHead && k.Generation >= head.Generation {
			sums = append(sums, k.Sum)
		}
	}
	return HeadSum(sums) == head.Sum
}

func (h *Head) validate() error {
	if len(h.Groups)%groupSize != 0 {
		return fmt.Errorf("its groups have %d bytes, which is no multiple of %d", len(h.Groups), groupSize)
	}
	if h.Recovery != nil && len(h.Recovery.Dropped) > MaxDropped {
		return fmt.Errorf("it lists %d dropped versions; the limit is %d", len(h.Recovery.Dropped), MaxDropped)
	}
	if err := validateID("store", string(h.Store)); err != nil {
		return err
	}
	return validateRegion(h.Region)
}
