package gossip

import (
	"errors"
	"slices"
)

// SetKeys replaces the encryption keys. The first key encrypts, and all of them decrypt.
// Calls must not overlap.
func (g *Gossip) SetKeys(keys [][]byte) error {
	if len(keys) == 0 || g.keyring == nil {
		return errors.New("gossip: encryption cannot be turned on or off while running")
	}
	if slices.EqualFunc(keys, g.keyring.GetKeys(), slices.Equal) {
		return nil
	}
	// memberlist's RemoveKey shifts a slice that receivers read without a lock, unless it removes the last key.
	// UseKey moves a key to the front, which leaves the obsolete ones at the end.
	for _, key := range slices.Backward(keys) {
		if err := errors.Join(g.keyring.AddKey(key), g.keyring.UseKey(key)); err != nil {
			return err
		}
	}
	for _, key := range slices.Backward(g.keyring.GetKeys()) {
		if slices.ContainsFunc(keys, func(wanted []byte) bool { return slices.Equal(wanted, key) }) {
			break
		}
		if err := g.keyring.RemoveKey(key); err != nil {
			return err
		}
	}
	return nil
}
