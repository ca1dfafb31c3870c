package gallery

// ClusterKeys holds the cluster's CA and gossip key, with the keys that overlap them during a rotation.
type ClusterKeys struct {
	Serial uint64 `cbor:"1,keyasint" json:"serial"` // counts rotation steps
	CA     KeySet `cbor:"2,keyasint" json:"ca"`
	// Gossip is empty until its first rotation. Until then nodes use the key that they received when they joined.
	Gossip KeySet `cbor:"3,keyasint,omitzero" json:"gossip,omitzero"`
}

// KeySet is the key in use and at most one more that nodes accept.
type KeySet struct {
	Active   *SealedKey `cbor:"1,keyasint,omitempty" json:"active,omitempty"`
	Next     *SealedKey `cbor:"2,keyasint,omitempty" json:"next,omitempty"`     // accepted, not used yet
	Previous *SealedKey `cbor:"3,keyasint,omitempty" json:"previous,omitempty"` // accepted, no longer used
}

// SealedKey is a key encrypted with the cluster secret.
type SealedKey struct {
	Key  []byte `cbor:"1,keyasint" json:"key"`
	Cert []byte `cbor:"2,keyasint,omitempty" json:"cert,omitempty"` // PEM; only for a CA
}

// All returns the accepted keys, the active one first.
func (s KeySet) All() []*SealedKey {
	var keys []*SealedKey
	for _, key := range []*SealedKey{s.Active, s.Next, s.Previous} {
		if key != nil {
			keys = append(keys, key)
		}
	}
	return keys
}

// CurrentKeys returns the cluster's keys, whether or not they were ever rotated.
func (c *Cluster) CurrentKeys() ClusterKeys {
	if c.Keys != nil {
		return *c.Keys
	}
	return ClusterKeys{CA: KeySet{Active: &SealedKey{Cert: c.CACert, Key: c.CAKey}}}
}

// Validate checks the shape of the keys.
func (k *ClusterKeys) Validate() error {
	var f faults
	f.unless(k.CA.Active != nil, "ca", "must have an active key")
	f.unless(k.Gossip.Active != nil || k.Gossip == KeySet{}, "gossip", "must have an active key")
	for _, key := range append(k.CA.All(), k.Gossip.All()...) {
		f.unless(len(key.Key) > 0 && len(key.Key) <= MaxSealedKey, "key", "must be 1 to %d bytes", MaxSealedKey)
		f.unless(len(key.Cert) <= maxCACert, "cert", "must be at most %d bytes", maxCACert)
	}
	return f.err()
}
