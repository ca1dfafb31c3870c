package keyring

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/node/health"
)

// WrapsInDataDirectory reports whether this node would wrap a new data key with a key that is lost with its data directory.
func (k *Keyring) WrapsInDataDirectory() bool { return k.fileAtRisk && k.provider.vault == nil }

// CheckNewSet fails with gallery.ErrNotAllowed unless the region that generates a new set's data key keeps its own key
// outside the data directories. That one copy is enough, because later regions can get the data key from it again.
func (k *Keyring) CheckNewSet(ctx context.Context, location gallery.RegionName) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var responded, atRisk atomic.Bool
	var probes sync.WaitGroup
	nodes := k.o.State.View().Nodes(location)
	for _, node := range nodes {
		probes.Go(func() {
			inData, err := k.askWrapsInDataDirectory(ctx, node.ID)
			if err != nil {
				return
			}
			responded.Store(true)
			if inData {
				atRisk.Store(true)
			}
		})
	}
	probes.Wait()

	refusal := &gallery.Error{Kind: gallery.ErrNotAllowed, Op: "create encryption set"}
	switch {
	case atRisk.Load():
		refusal.Message = fmt.Sprintf("region %s would keep the key in a node's data directory, and lose the encrypted versions with it; "+
			"on each node of the region, set encryption.key_file to a file outside that directory, or encryption.vault, "+
			"and restart the node (see loggia help encryption)", location)
	case len(nodes) == 0:
		refusal.Message = fmt.Sprintf("region %s has no node to keep the key; choose another location", location)
	case !responded.Load():
		refusal.Kind = gallery.ErrUnavailable
		refusal.Message = fmt.Sprintf("no node of region %s responds, so it is unknown whether it can keep the key; "+
			"try again, or choose another location", location)
	default:
		return nil
	}
	return refusal
}

func (k *Keyring) askWrapsInDataDirectory(ctx context.Context, node gallery.NodeID) (bool, error) {
	if node == k.o.Self {
		return k.WrapsInDataDirectory(), nil
	}
	keys, err := k.o.Peers.InstalledKeys(ctx, node)
	return keys.WrapsInDataDirectory, err
}

// Problems implements health.Source. It reports a key file in the data directory while a data key depends on it.
func (k *Keyring) Problems() []v1.Problem {
	v := k.o.State.View()
	self := v.Node(k.o.Self)
	needsFile := func(set *gallery.EncryptionSet) bool { return wrappedByFile(set, k.o.Region) }
	if !k.fileAtRisk || self == nil || !slices.ContainsFunc(v.EncryptionSets(""), needsFile) {
		return nil
	}
	advice := "Copy the key file, by default encryption.key, out of the data directory, such as to /etc/loggia/encryption.key. " +
		"Set encryption.key_file to the copy, restart the node, and keep another copy on a different machine."
	if k.provider.vault != nil {
		advice = "Move the data keys to Vault: run loggia encryption-set rotate for each set."
	}
	return []v1.Problem{health.KeyInDataDirectory.New(v1.Problem{
		Subject: self.Address,
		Node:    self.Address,
		Region:  string(k.o.Region),
		Detail:  fmt.Sprintf("the key file of region %s is in the node's data directory, and no backup or store has it", k.o.Region),
		Advice:  advice,
	})}
}

// wrappedByFile reports whether a region needs its key file to unwrap a set's data key.
func wrappedByFile(set *gallery.EncryptionSet, region gallery.RegionName) bool {
	key := set.KeyIn(region)
	return key != nil && strings.HasPrefix(key.Wrapped.Ciphertext, filePrefix)
}
