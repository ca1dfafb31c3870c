// Package catalog defines the objects in which a store describes the versions that it holds.
//
// docs/reference/formats/catalog.md specifies the format. Nodes write it (node/controller/cataloger), and
// loggia rescue reads it. After a recovery, nodes also read it for the changes that their state lacks.
package catalog

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"loggia/gallery"
	"loggia/transfer/repository"
)

// Prefix starts the key of every catalog object. It cannot be the name of a domain.
const Prefix = "catalog/"

// Kind says what an entry describes.
type Kind string

// The kinds of entries.
const (
	KindGallery    Kind = "gallery"
	KindDefinition Kind = "definition"
	KindVersion    Kind = "version"
	KindDataKey    Kind = "key"
	KindHead       Kind = "head" // written last; its Sum covers all other entries
)

var kinds = []Kind{KindGallery, KindDefinition, KindVersion, KindDataKey, KindHead}

// Hash is the first half of a SHA-256.
type Hash [16]byte

// HashOf hashes a list of values. Their boundaries are part of the result.
func HashOf(values ...string) Hash {
	h := sha256.New()
	for _, value := range values {
		fmt.Fprintf(h, "%d:%s", len(value), value)
	}
	return Hash(h.Sum(nil))
}

func (h Hash) String() string { return hex.EncodeToString(h[:]) }

// Position identifies the cluster state from which an entry was written. Every recovery raises the generation, so
// positions are ordered even if the recovered state is an older one.
type Position struct {
	Generation uint64 `json:"generation"`
	Index      uint64 `json:"index"` // of the Raft log
}

// Compare returns -1 if p is older than other, 0 if they are equal, and 1 otherwise.
func (p Position) Compare(other Position) int {
	return cmp.Or(cmp.Compare(p.Generation, other.Generation), cmp.Compare(p.Index, other.Index))
}

// Subject identifies what an entry describes. It is the same in every store, and contains no name.
type Subject struct {
	Cluster gallery.ClusterID
	Kind    Kind
	Domain  gallery.Domain // for a head, the cluster's id
	ID      Hash
}

// Key is the parsed key of a catalog object.
type Key struct {
	Subject
	Position
	Sum Hash // changes with the entry's content, so a listing shows which entries are outdated
}

// ClusterPrefix returns the common prefix of the keys that one cluster has written.
func ClusterPrefix(cluster gallery.ClusterID) string { return Prefix + string(cluster) + "/" }

// KindPrefix returns the common prefix of a cluster's keys of one kind.
func KindPrefix(cluster gallery.ClusterID, kind Kind) string {
	return ClusterPrefix(cluster) + string(kind) + "/"
}

func (k Key) String() string {
	return fmt.Sprintf("%s%s/%s-%016x-%016x-%s", KindPrefix(k.Cluster, k.Kind), k.Domain, k.ID, k.Generation, k.Index, k.Sum)
}

// Sealed reports whether the entry is encrypted with the data key of its domain.
func (k Key) Sealed() bool { return k.Domain.Encrypted() && k.Kind != KindDataKey }

// ParseKey reverses Key.String. It returns false for any other text.
func ParseKey(text string) (Key, bool) {
	parts := strings.Split(strings.TrimPrefix(text, Prefix), "/")
	if len(parts) != 4 {
		return Key{}, false
	}
	fields := strings.Split(parts[3], "-")
	if len(fields) != 4 {
		return Key{}, false
	}
	k := Key{Subject: Subject{Cluster: gallery.ClusterID(parts[0]), Kind: Kind(parts[1]), Domain: gallery.Domain(parts[2])}}
	// A malformed field is caught below, because the key is then written differently.
	k.ID = parseHash(fields[0])
	k.Generation, _ = strconv.ParseUint(fields[1], 16, 64)
	k.Index, _ = strconv.ParseUint(fields[2], 16, 64)
	k.Sum = parseHash(fields[3])
	known := gallery.ValidID(parts[0]) && slices.Contains(kinds, k.Kind) && validDomain(k.Domain)
	return k, known && k.String() == text
}

func parseHash(text string) (h Hash) {
	decoded, _ := hex.DecodeString(text)
	copy(h[:], decoded)
	return h
}

func validDomain(domain gallery.Domain) bool {
	_, err := repository.NewKeys(string(domain), 0)
	return err == nil
}

// Newest returns the newest key of each subject.
func Newest(keys []Key) map[Subject]Key {
	newest := make(map[Subject]Key, len(keys))
	for _, k := range keys {
		other, seen := newest[k.Subject]
		if !seen || k.Compare(other.Position) > 0 {
			newest[k.Subject] = k
		}
	}
	return newest
}

// HeadSum returns the Sum of the head of a catalog whose other entries have these sums. It sorts its argument.
func HeadSum(sums []Hash) Hash {
	slices.SortFunc(sums, func(a, b Hash) int { return bytes.Compare(a[:], b[:]) })
	h := sha256.New()
	for _, sum := range sums {
		h.Write(sum[:])
	}
	return Hash(h.Sum(nil))
}
