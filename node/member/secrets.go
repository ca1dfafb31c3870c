package member

import (
	"log/slog"
	"time"

	"loggia/cluster/pki"
	"loggia/gallery"
	"loggia/internal/steady"
)

// NewSecrets returns id with a new cluster secret and gossip key, and the keys that replace those of the cluster c. They
// are those of a prepared CA rotation, in which the active CA is exposed. An unfinished rotation is dropped, because both
// of its CAs are exposed and all clients trust the active one.
func NewSecrets(id Identity, c *gallery.Cluster) (Identity, gallery.ClusterKeys, error) {
	old := c.CurrentKeys()
	keys := gallery.ClusterKeys{Serial: old.Serial + 1}
	exposed, err := pki.Unseal(old.CA.Active.Cert, old.CA.Active.Key, id.Secret)
	if err != nil {
		return id, keys, err
	}
	next, err := pki.NewCA(string(id.Cluster), time.Now())
	if err != nil {
		return id, keys, err
	}
	id.Visitor, err = visitorFor(id, c)
	if err != nil {
		return id, keys, err
	}

	id.Secret, id.Gossip = random(pki.SecretSize), random(gossipKeySize)
	keys.CA.Active = &gallery.SealedKey{Cert: old.CA.Active.Cert, Exposed: true}
	keys.CA.Next = &gallery.SealedKey{Cert: next.CertPEM()}
	if keys.CA.Active.Key, err = exposed.Seal(id.Secret); err != nil {
		return id, keys, err
	}
	keys.CA.Next.Key, err = next.Seal(id.Secret)
	return id, keys, err
}

// IssueKeys writes the keyring of the cluster c, and a new key and certificate for the node.
func (d Dir) IssueKeys(id Identity, c *gallery.Cluster, hosts []string) error {
	credentials := Credentials{dir: d, id: id, clock: steady.System{}, log: slog.New(slog.DiscardHandler)}
	credentials.current.Store(new(nodeKeys))
	return credentials.Update(c, hosts)
}
