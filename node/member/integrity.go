package member

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"

	"loggia/cluster/pki"
	"loggia/gallery"
	"loggia/internal/atomicfile"
	"loggia/internal/failure"
)

// checksumField is the name of the field that holds a JSON file's checksum. Releases up to 0.5.0 ignore it, and drop it
// when they write the file.
const checksumField = "checksum"

// checksumOf returns the checksum of a JSON object as a JSON string. It does not depend on white space or the order of
// the fields, and it covers fields that this release does not know.
func checksumOf(fields map[string]json.RawMessage) json.RawMessage {
	canonical, _ := json.Marshal(fields) // cannot fail, because the values are valid JSON
	return fmt.Appendf(nil, `"%x"`, sha256.Sum256(canonical))
}

// encodeChecked encodes an Identity or a Keyring as JSON with a checksum. Encoding these types cannot fail.
func encodeChecked(value any) []byte {
	fields := map[string]json.RawMessage{}
	text, _ := json.Marshal(value)
	_ = json.Unmarshal(text, &fields)
	fields[checksumField] = checksumOf(fields)
	text, _ = json.MarshalIndent(fields, "", "  ")
	return text
}

// decodeChecked verifies a JSON file's checksum and decodes the file. It also accepts a file without a checksum. Such a
// file comes from an earlier release, so an unknown field in it is an error.
func decodeChecked(text []byte, value any) (hasChecksum bool, err error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(text, &fields); err != nil {
		return false, err
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	sum, hasChecksum := fields[checksumField]
	delete(fields, checksumField)
	if !hasChecksum {
		decoder.DisallowUnknownFields()
	} else if !bytes.Equal(sum, checksumOf(fields)) {
		return true, errors.New("its content does not match its checksum")
	}
	return hasChecksum, decoder.Decode(value)
}

func (d Dir) damagedIdentity(cause error) error {
	return fmt.Errorf("%s is damaged (%w): put back a copy of this node's file, or correct it from another node's, "+
		"which has the same cluster, secret and gossip. Otherwise keep a copy of the data directory and replace the node, "+
		"or restore a backup if it is the only one", d.path(file), cause)
}

// checkCertificate verifies that id has the same node and cluster ids as the node's certificate. It skips the check if
// the certificate itself is unusable.
func (d Dir) checkCertificate(id Identity) error {
	var keys nodeKeys
	keys.cert, keys.key, keys.bundle, _ = d.Keys()
	if keys.parse(id.Cluster) != nil {
		return nil
	}
	named, err := pki.NodeOf(keys.credentials.Cert.Leaf)
	if err == nil && (named.ID != string(id.Node) || named.Cluster != string(id.Cluster)) {
		return fmt.Errorf("it must name node %s of cluster %s, as the node's certificate does", named.ID, named.Cluster)
	}
	return nil
}

// Check verifies that an identity belongs to the cluster c, and that its secret opens the cluster's CA key. It does
// nothing if c is nil. It tests the oldest CA, because a leader of an earlier release may have sealed a newer one with
// a damaged secret.
func (d Dir) Check(id Identity, c *gallery.Cluster) error {
	if c == nil {
		return nil
	}
	if c.ID != id.Cluster {
		return d.damagedIdentity(fmt.Errorf("it names cluster %s, but the state belongs to %s", id.Cluster, c.ID))
	}
	if cas := c.CurrentKeys().CA; !id.opens(cmp.Or(cas.Previous, cas.Active)) {
		return d.damagedIdentity(errors.New("its secret does not open the cluster's CA key"))
	}
	return nil
}

// opens reports whether the secret unseals a CA or gossip key.
func (id Identity) opens(key *gallery.SealedKey) bool {
	if len(key.Cert) > 0 {
		_, err := pki.Unseal(key.Cert, key.Key, id.Secret)
		return err == nil
	}
	_, err := pki.OpenGossipKey(key.Key, id.Secret)
	return err == nil
}

// usable returns set without the keys that the cluster secret cannot unseal. If the active key is one of them, the
// result has only the previous key, as its active key.
func (id Identity) usable(set gallery.KeySet) gallery.KeySet {
	for _, key := range []**gallery.SealedKey{&set.Active, &set.Next, &set.Previous} {
		if *key != nil && !id.opens(*key) {
			*key = nil
		}
	}
	if set.Active == nil {
		return gallery.KeySet{Active: set.Previous}
	}
	return set
}

// Rewrite writes the identity and key files that differ from what the node has in memory, and returns their paths. It
// saves id with a valid checksum, so the caller must first have verified id against the cluster state.
func (c *Credentials) Rewrite(id Identity) (written []string, err error) {
	c.updating.Lock()
	defer c.updating.Unlock()
	keys := c.current.Load()
	for name, want := range map[string][]byte{file: encodeChecked(id), keyringFile: encodeChecked(keys.keyring),
		caFile: keys.bundle, keyFile: slices.Concat(keys.key, keys.cert), certFile: keys.cert} {
		path := c.dir.path(name)
		if got, unread := os.ReadFile(path); !bytes.Equal(got, want) && !failure.Exhausted(unread) {
			written, err = append(written, path), errors.Join(err, atomicfile.Write(path, want, 0o600))
		}
	}
	slices.Sort(written)
	return written, err
}
