// Package keyring supplies the data keys of encrypted domains. The cluster state holds them only in wrapped form,
// once per region. This package unwraps and caches them, passes them to new regions and rewraps them on rotation.
package keyring

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"loggia/api/peer"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/realpath"
	"loggia/node/config"
	"loggia/node/raftclient"
	"loggia/transfer/frame"
)

const (
	defaultCacheTTL = 5 * time.Minute
	failureTTL      = time.Second
	loadTimeout     = 30 * time.Second
)

// Peers reaches the keyrings of other nodes. *peer.Client implements it.
type Peers interface {
	// DataKey calls Export on another node.
	DataKey(context.Context, gallery.NodeID, gallery.Domain) ([]byte, error)
	UsableKeys(context.Context, gallery.NodeID) ([]gallery.Domain, error)
	InstalledKeys(context.Context, gallery.NodeID) (peer.InstalledKeys, error)
}

// Roster says which nodes are likely to respond. member.Roster implements it.
type Roster interface {
	Reaches(gallery.NodeID) bool
}

type Options struct {
	Self    gallery.NodeID
	Region  gallery.RegionName
	Config  config.Encryption
	DataDir string
	State   raftclient.State
	Reports raftclient.Reporter
	Peers   Peers
	Nodes   Roster
	Log     *slog.Logger
}

// Keyring is safe for concurrent use.
type Keyring struct {
	o            Options
	provider     provider
	fileAtRisk   bool // the key file would be lost with the data directory
	cacheTTL     time.Duration
	cache        sync.Map // gallery.Domain -> cachedKey
	loading      singleflight.Group
	creatingFile sync.Mutex
}

type cachedKey struct {
	key     *frame.Key
	err     error
	expires time.Time
}

// New returns a keyring. It contacts no provider.
func New(o Options) (*Keyring, error) {
	p, err := newProvider(o.Config, o.DataDir)
	atRisk := !o.Config.AllowsKeyInDataDirectory() && realpath.Within(string(p.file), o.DataDir)
	return &Keyring{o: o, provider: p, fileAtRisk: atRisk, cacheTTL: cmp.Or(o.Config.CacheTTL, defaultCacheTTL)}, err
}

// DataKey returns the verified key of an encrypted domain. A provider's refusal is a gallery.ErrKeyUnavailable,
// and its outage a gallery.ErrUnavailable, which callers retry.
// Once the region has its wrapped copy, no leader and no other region is needed.
func (k *Keyring) DataKey(ctx context.Context, domain gallery.Domain) (*frame.Key, error) {
	entry, _ := k.cache.Load(domain)
	if c, _ := entry.(cachedKey); time.Now().Before(c.expires) {
		return c.key, c.err
	}
	loaded := k.loading.DoChan(string(domain), func() (any, error) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), loadTimeout)
		defer cancel()
		key, err := k.load(ctx, domain)
		ttl := k.cacheTTL
		if err != nil {
			ttl = failureTTL
		}
		k.cache.Store(domain, cachedKey{key, err, time.Now().Add(ttl)})
		return key, err
	})
	select {
	case result := <-loaded:
		return result.Val.(*frame.Key), result.Err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (k *Keyring) load(ctx context.Context, domain gallery.Domain) (*frame.Key, error) {
	for {
		c, err := copyIn(k.o.State.View(), domain, k.o.Region)
		if err != nil {
			return nil, err
		}
		if c.Wrapped.Ciphertext != "" {
			secret, err := k.unwrap(ctx, c)
			if err != nil {
				return nil, err
			}
			return frame.NewKey(secret)
		}
		// No key is used before its wrapped form is committed. A conflict means that another node got there first.
		if err := k.refresh(ctx, c); err != nil && !errors.Is(err, gallery.ErrConflict) {
			return nil, err
		}
		if ctx.Err() != nil {
			return nil, c.unavailable(ctx.Err())
		}
	}
}

// keyCopy is a region's copy of a data key, with the set that owns the key and the set that must wrap it.
type keyCopy struct {
	gallery.RegionKey
	owner, wrapper *gallery.EncryptionSet
}

func copyIn(v *state.View, domain gallery.Domain, region gallery.RegionName) (keyCopy, error) {
	if owner := v.EncryptionSetOfDomain(domain); owner != nil {
		if key := owner.KeyIn(region); key != nil {
			return keyCopy{*key, owner, v.EncryptionSet(key.Set)}, nil
		}
	}
	return keyCopy{}, &gallery.Error{Kind: gallery.ErrKeyUnavailable,
		Message: fmt.Sprintf("region %s has no encryption key for this data: its encryption set was deleted", region)}
}

func (c keyCopy) outdated() bool { return c.Wrapped.Revision != c.wrapper.Revision }

// unavailable keeps only the text of the cause, so that no caller mistakes a provider's error for a store's.
func (c keyCopy) unavailable(cause error) error {
	if isOutage(cause) {
		return outageError{&gallery.Error{Kind: gallery.ErrUnavailable,
			Message: fmt.Sprintf("the key provider of region %s is unreachable: %v", c.Region, cause)}}
	}
	return &gallery.Error{Kind: gallery.ErrKeyUnavailable,
		Message: fmt.Sprintf("the key of encryption set %s is unavailable in region %s: %v", c.Set, c.Region, cause)}
}

func (k *Keyring) unwrap(ctx context.Context, c keyCopy) ([]byte, error) {
	if c.Wrapped.Ciphertext == "" {
		return nil, c.unavailable(errors.New("no region has a copy of the data key"))
	}
	secret, err := k.provider.unwrap(ctx, c.owner.Domain, c.Wrapped)
	if err == nil && fingerprint(secret) != c.owner.Fingerprint {
		err = errors.New("the provider returned a different data key")
	}
	if err != nil {
		return nil, c.unavailable(err)
	}
	return secret, nil
}

// Export returns a data key for another node, provided that the cluster state asks that node's region to wrap it.
func (k *Keyring) Export(ctx context.Context, to gallery.NodeID, domain gallery.Domain) ([]byte, error) {
	v := k.o.State.View()
	own, err := copyIn(v, domain, k.o.Region)
	if err != nil {
		return nil, err
	}
	if node := v.Node(to); node != nil {
		if theirs, err := copyIn(v, domain, node.Region); err == nil && theirs.outdated() {
			return k.unwrap(ctx, own)
		}
	}
	return nil, &gallery.Error{Kind: gallery.ErrForbidden, Message: "the node's region is not waiting for this data key"}
}

func newSecret() []byte {
	secret := make([]byte, frame.KeySize)
	rand.Read(secret)
	return secret
}

func fingerprint(secret []byte) digest.Digest {
	return digest.Of(append([]byte("loggia key fingerprint 1/"), secret...))
}
