package state

import (
	"fmt"
	"time"

	"github.com/hashicorp/go-memdb"

	"loggia/gallery"
)

// Request is the stored result of a command that has a request id (M2).
type Request struct {
	ID     string    `cbor:"1,keyasint"`
	Index  uint64    `cbor:"2,keyasint"` // of the entry that first carried the id
	Kind   uint16    `cbor:"3,keyasint"`
	Time   time.Time `cbor:"4,keyasint"` // state time when it was applied
	Result []byte    `cbor:"5,keyasint"` // from command.EncodeResult; an error has only its kind here
	// Words is the encoded error, including its message. Releases word messages differently, so the state hash omits it
	// (M3).
	Words []byte `cbor:"6,keyasint,omitempty"`
}

// Row is the set of types that tables can hold.
type Row interface {
	gallery.Cluster | gallery.Region | gallery.Store | gallery.Node | gallery.AccessToken | gallery.JoinToken |
		gallery.Gallery | gallery.Image | gallery.ImageVersion | gallery.Disk | gallery.Replica | gallery.Upload |
		gallery.Repository | gallery.Tombstone | Request | gallery.Tenant | gallery.Subscription | gallery.ResourceGroup |
		gallery.Principal | gallery.RoleDefinition | gallery.RoleAssignment | gallery.Issuer | gallery.SigningKey |
		gallery.Lock | gallery.DeletedVersion | gallery.DiagnosticSetting |
		gallery.Event | gallery.ActivityHead | gallery.ActivitySegment |
		gallery.Operation | gallery.Snapshot | gallery.Limit | gallery.Distance | gallery.Quota | gallery.PriceTable | gallery.UsageRecord |
		gallery.Mirror | gallery.BuildHistory | gallery.RevokedContent | gallery.Signature | gallery.FederatedCredential |
		gallery.Channel | gallery.Feed | gallery.FeedDigests | gallery.Host | gallery.HostStatus | gallery.BootHint |
		gallery.Moderation | gallery.RegionAccess | gallery.DownloadURL | gallery.Downloads | gallery.HostJoinToken |
		gallery.Deployment | gallery.StagedDocument | gallery.EncryptionSet | gallery.Rollout | gallery.RolloutMember |
		gallery.LeaseHistory | gallery.RolloutOutcome
}

// table describes one table: its primary key and its secondary indexes. Tables never change at run time.
type table[T Row] struct {
	name    string
	key     func(*T) []byte
	indexes []index[T]
}

// index is a secondary index. It omits rows for which values returns nil.
type index[T Row] struct {
	name   string
	unique bool
	values func(*T) [][]byte
}

func one[T Row](name string, unique bool, f func(*T) []byte) index[T] {
	return index[T]{name, unique, func(r *T) [][]byte {
		if v := f(r); v != nil {
			return [][]byte{v}
		}
		return nil
	}}
}

func (t *table[T]) schema() *memdb.TableSchema {
	s := &memdb.TableSchema{
		Name: t.name,
		Indexes: map[string]*memdb.IndexSchema{
			"id": {Name: "id", Unique: true, Indexer: keyIndexer[T]{t.key}},
		},
	}
	for _, x := range t.indexes {
		s.Indexes[x.name] = &memdb.IndexSchema{Name: x.name, Unique: x.unique, AllowMissing: true, Indexer: valuesIndexer[T]{x.values}}
	}
	return s
}

// exact is the part of an indexer that accepts an already encoded key or key prefix.
type exact struct{}

func (exact) FromArgs(args ...any) ([]byte, error) {
	if len(args) == 1 {
		if b, ok := args[0].([]byte); ok {
			return b, nil
		}
	}
	return nil, fmt.Errorf("want one key, got %d arguments", len(args))
}

func (e exact) PrefixFromArgs(args ...any) ([]byte, error) { return e.FromArgs(args...) }

type keyIndexer[T Row] struct{ key func(*T) []byte }

func (keyIndexer[T]) FromArgs(args ...any) ([]byte, error) { return exact{}.FromArgs(args...) }

func (keyIndexer[T]) PrefixFromArgs(args ...any) ([]byte, error) { return exact{}.FromArgs(args...) }

func (x keyIndexer[T]) FromObject(obj any) (bool, []byte, error) {
	row, ok := obj.(*T)
	if !ok {
		return false, nil, fmt.Errorf("a %T in the wrong table", obj)
	}
	return true, x.key(row), nil
}

type valuesIndexer[T Row] struct{ values func(*T) [][]byte }

func (valuesIndexer[T]) FromArgs(args ...any) ([]byte, error) { return exact{}.FromArgs(args...) }

func (valuesIndexer[T]) PrefixFromArgs(args ...any) ([]byte, error) { return exact{}.FromArgs(args...) }

func (x valuesIndexer[T]) FromObject(obj any) (bool, [][]byte, error) {
	row, ok := obj.(*T)
	if !ok {
		return false, nil, fmt.Errorf("a %T in the wrong table", obj)
	}
	v := x.values(row)
	return len(v) > 0, v, nil
}
