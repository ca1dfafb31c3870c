package keyring

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"loggia/gallery"
)

const probeTimeout = 5 * time.Second

// UsableKeys returns the domains whose data key this node can unwrap now. It ignores the cache, which outlives a key.
func (k *Keyring) UsableKeys(ctx context.Context) (domains []gallery.Domain) {
	v := k.o.State.View()
	for _, set := range v.EncryptionSets("") {
		c, err := copyIn(v, set.Domain, k.o.Region)
		if err == nil {
			_, err = k.unwrap(ctx, c)
		}
		if err == nil {
			domains = append(domains, set.Domain)
		}
	}
	return domains
}

// CheckRemoval fails with gallery.ErrInUse if a node's key file may be the only way to unwrap a data key. It asks the
// other nodes, because the cluster state does not say which of them have the file.
func (k *Keyring) CheckRemoval(ctx context.Context, node *gallery.Node) error {
	atRisk := slices.DeleteFunc(k.o.State.View().EncryptionSets(""), func(set *gallery.EncryptionSet) bool {
		return !wrappedByFile(set, node.Region)
	})
	if len(atRisk) == 0 {
		return nil
	}
	atRisk = k.withoutUsable(ctx, atRisk, node.ID)
	if len(atRisk) == 0 {
		return nil
	}
	name := atRisk[0].Ref.String()
	if len(atRisk) > 1 {
		name += fmt.Sprintf(" and %d more", len(atRisk)-1)
	}
	return &gallery.Error{
		Kind:     gallery.ErrInUse,
		Op:       "remove member",
		Resource: string(node.ID),
		Message: fmt.Sprintf(
			"no other running node can use the key of encryption set %s; first install this node's key file (encryption.key "+
				"in its data directory, or encryption.key_file) on another node of region %s, or save the file and add --force",
			name, node.Region),
	}
}

// withoutUsable drops the sets whose data key some node other than except can unwrap.
func (k *Keyring) withoutUsable(ctx context.Context, sets []*gallery.EncryptionSet, except gallery.NodeID) []*gallery.EncryptionSet {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var mu sync.Mutex
	var probes sync.WaitGroup
	for _, other := range k.o.State.View().Nodes("") {
		if other.ID == except {
			continue
		}
		probes.Go(func() {
			var usable []gallery.Domain
			if other.ID == k.o.Self {
				usable = k.UsableKeys(ctx)
			} else {
				usable, _ = k.o.Peers.UsableKeys(ctx, other.ID) // a node that does not respond confirms nothing
			}
			mu.Lock()
			defer mu.Unlock()
			sets = slices.DeleteFunc(sets, func(set *gallery.EncryptionSet) bool { return slices.Contains(usable, set.Domain) })
			if len(sets) == 0 {
				cancel()
			}
		})
	}
	probes.Wait()
	return sets
}
