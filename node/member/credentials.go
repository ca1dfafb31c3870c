package member

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"loggia/api/peer"
	v1 "loggia/api/v1"
	"loggia/cluster/membership"
	"loggia/cluster/pki"
	"loggia/cluster/port"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/steady"
	"loggia/node/health"
)

// Credentials keeps the node's certificate valid and in step with the cluster's CA. It is safe for concurrent use.
type Credentials struct {
	dir   Dir
	id    Identity
	clock steady.Source
	log   *slog.Logger

	updating sync.Mutex // serializes Update
	current  atomic.Pointer[nodeKeys]

	installed atomic.Pointer[Keyring] // the cluster keys that TLS and gossip both use
	problems  atomic.Pointer[[]v1.Problem]
}

// nodeKeys is immutable once it is published.
type nodeKeys struct {
	keyring           Keyring
	cert, key, bundle []byte           // PEM, as on disk
	credentials       port.Credentials // Cert.Leaf is nil if the files are unusable
	// previous is issued by the previous CA, for nodes whose join token pins that CA.
	previous *tls.Certificate
	// forClients is issued by the active CA if that is exposed, because clients may know no other yet.
	forClients *tls.Certificate
}

// OpenCredentials reads the key files. It tolerates a missing or damaged certificate or keyring, which Update replaces.
func OpenCredentials(dir Dir, id Identity, log *slog.Logger) (*Credentials, error) {
	keyring, err := dir.loadKeyring()
	if err != nil {
		log.Warn("the keyring is damaged and will be rebuilt from the cluster state", "error", err)
	}
	keys := &nodeKeys{keyring: keyring}
	keys.cert, keys.key, keys.bundle, err = dir.Keys()
	if err = errors.Join(err, keys.parse(id.Cluster)); err != nil {
		log.Warn("the node's certificate files are unusable and will be replaced", "error", err)
	}
	c := &Credentials{dir: dir, id: id, clock: steady.System{}, log: log}
	c.current.Store(keys)
	c.problems.Store(new([]v1.Problem))
	return c, nil
}

// parse fills in the credentials from the PEM fields.
func (k *nodeKeys) parse(cluster gallery.ClusterID) error {
	roots, err := pki.ParseBundle(k.bundle)
	if err != nil {
		return err
	}
	pair, err := tls.X509KeyPair(k.cert, k.key)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(roots, func(ca *x509.Certificate) bool { return pair.Leaf.CheckSignatureFrom(ca) == nil }) {
		return fmt.Errorf("no CA in %s has signed the certificate in %s", caFile, keyFile)
	}
	pair.Certificate = append(pair.Certificate, roots[0].Raw) // a joining node knows only the CA's hash
	k.credentials = port.Credentials{Cert: pair, CA: roots[0], Cluster: string(cluster)}
	for _, other := range roots[1:] {
		if k.keyring.admitsNodes(other, roots[0]) {
			k.credentials.OtherCAs = append(k.credentials.OtherCAs, other)
		}
	}
	return nil
}

// Current returns the node's certificate and the CAs that it trusts.
func (c *Credentials) Current() port.Credentials { return c.current.Load().credentials }

// Keyring returns the cluster keys that the node has stored.
func (c *Credentials) Keyring() Keyring { return c.current.Load().keyring }

// GossipKeys returns the gossip keys, the one to encrypt with first.
func (c *Credentials) GossipKeys() ([][]byte, error) { return c.Keyring().gossipKeys(c.id) }

// JoinCertificate returns the certificate for a node that joins with a token, and nil for any other client.
func (c *Credentials) JoinCertificate(hello *tls.ClientHelloInfo) *tls.Certificate {
	pinned, ok := membership.PinnedCA(hello)
	if !ok {
		return nil
	}
	keys := c.current.Load()
	if keys.previous != nil && digest.Of(keys.previous.Certificate[1]) == pinned {
		return keys.previous
	}
	return &keys.credentials.Cert
}

// ClientCertificate returns the certificate for clients while the active CA is exposed, and otherwise nil.
func (c *Credentials) ClientCertificate() *tls.Certificate { return c.current.Load().forClients }

// Update adopts the cluster's keys if they are newer, and reissues the certificate if necessary. It needs no
// other node. cluster may be nil. After an error the node continues with the keys that it had.
func (c *Credentials) Update(cluster *gallery.Cluster, hosts []string) error {
	c.updating.Lock()
	defer c.updating.Unlock()
	keys := *c.current.Load()
	if cluster != nil {
		c.problems.Store(new(c.unusableKeys(cluster.CurrentKeys())))
	}
	if cluster != nil && keys.adopts(cluster) {
		keys.keyring = keyringOf(cluster)
		keys.previous, keys.forClients = nil, nil
		_ = keys.parse(c.id.Cluster) // the keyring decides which CAs are trusted; unusable files are replaced below
		if err := c.dir.saveJSON(keyringFile, keys.keyring); err != nil {
			return err
		}
	}
	if reason := c.reissueReason(&keys, hosts); reason != "" {
		if err := c.reissue(&keys, hosts); err != nil {
			return fmt.Errorf("reissue the node's certificate (%s): %w", reason, err)
		}
		c.log.Info("node certificate reissued", "reason", reason, "expires", keys.credentials.Cert.Leaf.NotAfter)
	}
	if ca := keys.keyring.CA.Previous; ca != nil && !ca.Exposed && keys.previous == nil {
		var err error
		if keys.previous, err = c.issueChain(ca, hosts); err != nil {
			return fmt.Errorf("issue a certificate from the previous CA: %w", err)
		}
	}
	if ca := keys.keyring.CA.Active; ca != nil && ca.Exposed && keys.forClients == nil {
		var err error
		if keys.forClients, err = c.issueChain(ca, hosts); err != nil {
			return fmt.Errorf("issue a certificate for clients: %w", err)
		}
	}
	c.current.Store(&keys)
	return nil
}

// adopts reports whether the keyring in the state replaces the node's.
func (k *nodeKeys) adopts(cluster *gallery.Cluster) bool {
	state := keyringOf(cluster)
	if ca := k.credentials.CA; k.keyring.CA.Active == nil && ca != nil {
		// The keyring is lost. A state that is being replayed must not replace the certificate by one of a retired CA.
		inUse := gallery.KeySet{Active: state.CA.ForNodes(), Previous: state.CA.Previous}
		return slices.ContainsFunc(inUse.All(), func(key *gallery.SealedKey) bool {
			cert, err := pki.ParseCert(key.Cert)
			return err == nil && bytes.Equal(cert.RawSubjectPublicKeyInfo, ca.RawSubjectPublicKeyInfo)
		})
	}
	return state.newerThan(k.keyring) || state.corrects(k.keyring)
}

// unusableKeys describes the committed keys that the cluster secret does not open.
func (c *Credentials) unusableKeys(keys gallery.ClusterKeys) (problems []v1.Problem) {
	check := func(set gallery.KeySet, name, command string) {
		if c.id.usable(set) != set {
			problems = append(problems, health.ClusterKey.New(v1.Problem{Subject: name,
				Detail: "a committed " + name + " cannot be opened, because a leader with a damaged node.json sealed it",
				Advice: "upgrade every node, which finds the damaged file, then run `loggia operator " + command + "`"}))
		}
	}
	check(keys.CA, "CA key", "ca abort")
	check(keys.Gossip, "gossip key", "gossip-key rotate")
	return problems
}

// Problems returns the committed keys that this node cannot open.
func (c *Credentials) Problems() []v1.Problem { return slices.Clone(*c.problems.Load()) }

// reissueReason says why the certificate must be replaced, or returns "".
func (c *Credentials) reissueReason(keys *nodeKeys, hosts []string) string {
	leaf := keys.credentials.Cert.Leaf
	now := c.clock.Now()
	switch {
	case leaf == nil:
		return "unusable files"
	case now.After(leaf.NotAfter):
		return "expired"
	case now.After(pki.RenewAt(leaf)):
		return "renewal due"
	case now.Before(leaf.NotBefore):
		return "issued while the clock was ahead"
	case keys.keyring.CA.Active != nil && !bytes.Equal(keys.bundle, keys.keyring.bundle(c.id.Secret, now)),
		!issuedBy(leaf, keys.credentials.CA):
		return "CA rotation"
	case !pki.HasHosts(leaf, hosts):
		return "host names changed"
	}
	return ""
}

func issuedBy(leaf, ca *x509.Certificate) bool {
	return bytes.Equal(leaf.AuthorityKeyId, ca.SubjectKeyId)
}

func (c *Credentials) reissue(keys *nodeKeys, hosts []string) error {
	ca, err := keys.keyring.authority(c.id.Secret)
	if err != nil {
		return err
	}
	if keys.cert, keys.key, err = c.issue(ca, hosts); err != nil {
		return err
	}
	keys.bundle = keys.keyring.bundle(c.id.Secret, c.clock.Now())
	keys.previous, keys.forClients = nil, nil
	if err := keys.parse(c.id.Cluster); err != nil {
		return err
	}
	return c.dir.SaveKeys(keys.cert, keys.key, keys.bundle)
}

func (c *Credentials) issue(ca *pki.CA, hosts []string) (cert, key []byte, err error) {
	key, csr, err := pki.NewKey()
	if err != nil {
		return nil, nil, err
	}
	cert, err = ca.Issue(csr, pki.Node{Cluster: string(c.id.Cluster), ID: string(c.id.Node)}, hosts, c.clock.Now())
	return cert, key, err
}

// issueChain returns a new certificate followed by its CA.
func (c *Credentials) issueChain(sealed *gallery.SealedKey, hosts []string) (*tls.Certificate, error) {
	ca, err := pki.Unseal(sealed.Cert, sealed.Key, c.id.Secret)
	if err != nil {
		return nil, err
	}
	cert, key, err := c.issue(ca, hosts)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(slices.Concat(cert, sealed.Cert), key)
	return &pair, err
}

// MarkInstalled records that gossip uses the current keys too. A key that cannot be opened is never confirmed, so that
// no rotation activates it.
func (c *Credentials) MarkInstalled() {
	if len(c.Problems()) == 0 {
		c.installed.Store(new(c.Keyring()))
	}
}

// Installed tells a key rotation which keys this node uses.
func (c *Credentials) Installed() peer.InstalledKeys {
	keys := peer.InstalledKeys{CertificateExpires: c.Current().Cert.Leaf.NotAfter}
	if keyring := c.installed.Load(); keyring != nil {
		keys.Generation = keyring.Generation
		keys.Serial = keyring.Serial
		if keyring.Gossip.Active == nil {
			keys.FirstGossipKey = digest.Of(c.id.Gossip).Short()
		}
	}
	return keys
}
