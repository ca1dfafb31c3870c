package pgp

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
)

// mergeExports combines the exports of each key, as gpg --import does: every revocation counts, and the newest
// self-signature sets the expiry. The library would use only the first export. The arguments are not modified.
func mergeExports(exports openpgp.EntityList) (keys openpgp.EntityList) {
	byFingerprint := map[string]*openpgp.Entity{}
	for _, export := range exports {
		key := byFingerprint[string(export.PrimaryKey.Fingerprint)]
		if key == nil {
			key = &openpgp.Entity{PrimaryKey: export.PrimaryKey, Identities: map[string]*openpgp.Identity{}}
			byFingerprint[string(export.PrimaryKey.Fingerprint)] = key
			keys = append(keys, key)
		}

		key.Revocations = append(key.Revocations, export.Revocations...)
		key.Signatures = append(key.Signatures, export.Signatures...)
		key.SelfSignature = newer(key.SelfSignature, export.SelfSignature)

		for name, identity := range export.Identities {
			merged := *identity
			if old := key.Identities[name]; old != nil {
				merged.SelfSignature = newer(old.SelfSignature, identity.SelfSignature)
				merged.Revocations = slices.Concat(old.Revocations, identity.Revocations)
			}
			key.Identities[name] = &merged
		}

		for _, subkey := range export.Subkeys {
			i := slices.IndexFunc(key.Subkeys, func(s openpgp.Subkey) bool {
				return bytes.Equal(s.PublicKey.Fingerprint, subkey.PublicKey.Fingerprint)
			})
			if i < 0 {
				key.Subkeys = append(key.Subkeys, subkey)
				continue
			}
			old := &key.Subkeys[i]
			old.Sig = newer(old.Sig, subkey.Sig)
			old.Revocations = slices.Concat(old.Revocations, subkey.Revocations)
		}
	}
	return keys
}

func newer(a, b *packet.Signature) *packet.Signature {
	if a == nil || b != nil && b.CreationTime.After(a.CreationTime) {
		return b
	}
	return a
}

// checkRevocationsApplied fails if packets have a revocation of one of the keys that the library has skipped, as it
// does with a revocation certificate that was appended to the file.
func (k Keyring) checkRevocationsApplied(packets []byte) error {
	for r := bytes.NewReader(packets); r.Len() > 0; {
		next, err := packet.Read(r)
		s, ok := next.(*packet.Signature)
		if err != nil || !ok || s.SigType != packet.SigTypeKeyRevocation || s.IssuerKeyId == nil {
			continue
		}
		for _, key := range k.keys {
			if key.PrimaryKey.KeyId == *s.IssuerKeyId && len(key.Revocations) == 0 && key.PrimaryKey.VerifyRevocationSignature(s) == nil {
				return fmt.Errorf("it holds a revocation of key %X apart from that key; import the file with gpg, "+
					"and use the output of gpg --export", key.PrimaryKey.Fingerprint)
			}
		}
	}
	return nil
}
