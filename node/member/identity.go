// Package member manages cluster membership of this node: its identity, its certificate, bootstrap and join.
package member

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/google/uuid"

	"loggia/gallery"
	"loggia/internal/atomicfile"
	"loggia/internal/hostfs"
)

// Identity is a node's id and its cluster's secrets. A node that has lost its disk must rejoin with a new id (C2).
type Identity struct {
	Node       gallery.NodeID     `json:"node"`
	Cluster    gallery.ClusterID  `json:"cluster"`
	Generation uint64             `json:"generation"`
	Region     gallery.RegionName `json:"region"`
	Secret     []byte             `json:"secret"`          // the cluster secret, which unseals the CA key
	Gossip     []byte             `json:"gossip"`          // the gossip key until its first rotation
	Bootstrap  bool               `json:"bootstrap"`       // the node bootstraps its cluster and has not finished yet
	Began      bool               `json:"began,omitempty"` // the node has had a Raft log

	// Former holds the addresses of the members in the backup, if the cluster was restored; see RestoredAt. Those members
	// may still run, and their stores must then be left alone.
	Former []string `json:"former,omitempty"`
	// Visitor is set if those members have other secrets than this node.
	Visitor *Visitor `json:"visitor,omitempty"`
}

// The files of the data directory. All have mode 0600, and the directory has mode 0700.
const (
	file     = "node.json"
	certFile = "node.crt"
	keyFile  = "node.key"
	caFile   = "ca.crt"
	sealFile = "ca.sealed"

	listenFile = "listen"
)

// Dir is a node's data directory.
type Dir string

// ErrNone is returned for a directory that holds no node yet.
var ErrNone = errors.New("the data directory is not initialized")

// Load reads the identity and verifies it as far as that is possible without the cluster state; see Check.
func (d Dir) Load() (Identity, error) {
	var id Identity
	b, err := os.ReadFile(d.path(file))
	if errors.Is(err, fs.ErrNotExist) {
		return id, ErrNone
	}
	if err != nil {
		return id, fmt.Errorf("identity %s: %w", d.path(file), err)
	}
	hasChecksum, err := decodeChecked(b, &id)
	switch {
	case err != nil:
	case !gallery.ValidID(string(id.Node)) || !gallery.ValidID(string(id.Cluster)) || len(id.Secret) != 32:
		err = errors.New("node and cluster must be UUIDs, and secret must have 32 bytes")
	case hasChecksum:
	case len(id.Gossip) != gossipKeySize:
		err = fmt.Errorf("gossip must have %d bytes", gossipKeySize)
	default:
		err = d.checkCertificate(id)
	}
	if err != nil {
		return id, d.damagedIdentity(err)
	}
	return id, nil
}

// Save writes the identity durably. Call it after SaveKeys, because a directory with an identity counts as complete.
func (d Dir) Save(id Identity) error { return d.saveJSON(file, id) }

func (d Dir) saveJSON(name string, value any) error {
	return atomicfile.WriteStrict(d.path(name), encodeChecked(value))
}

// SaveKeys stores the node's certificate, its key and the trusted CAs, all PEM. The key file also holds the
// certificate, so that one rename replaces the pair. The certificate file is a copy for tools.
func (d Dir) SaveKeys(cert, key, ca []byte) error {
	if err := atomicfile.Write(d.path(caFile), ca, 0o600); err != nil {
		return err
	}
	if err := atomicfile.Write(d.path(keyFile), slices.Concat(key, cert), 0o600); err != nil {
		return err
	}
	return atomicfile.Write(d.path(certFile), cert, 0o600)
}

// Keys reads what SaveKeys wrote.
func (d Dir) Keys() (cert, key, ca []byte, err error) {
	read := func(name string) []byte {
		b, e := os.ReadFile(d.path(name))
		err = errors.Join(err, e)
		return b
	}
	key, ca = read(keyFile), read(caFile)
	if i := bytes.Index(key, []byte("-----BEGIN CERTIFICATE-----")); i >= 0 {
		return key[i:], key[:i:i], ca, err
	}
	cert = read(certFile)
	return cert, key, ca, err
}

// SaveSealed stores the sealed CA key during bootstrap, until the Raft log has it.
func (d Dir) SaveSealed(b []byte) error { return atomicfile.Write(d.path(sealFile), b, 0o600) }

// Sealed reads what SaveSealed wrote.
func (d Dir) Sealed() ([]byte, error) { return os.ReadFile(d.path(sealFile)) }

// CAFile returns the path of the cluster's CA certificate, for clients.
func (d Dir) CAFile() string { return d.path(caFile) }

// CheckPrivate returns an error with advice if other users can read the node's key.
func (d Dir) CheckPrivate() error { return hostfs.CheckPrivate(d.path(keyFile)) }

// Make creates the directory and its subdirectories.
func (d Dir) Make() error {
	for _, sub := range []string{"", "raft", "cache", "tmp"} {
		if err := os.MkdirAll(d.path(sub), 0o700); err != nil {
			return fmt.Errorf("node directory: %w", err)
		}
	}
	return nil
}

// Raft, Cache and Temp return the paths of the subdirectories.
func (d Dir) Raft() string  { return d.path("raft") }
func (d Dir) Cache() string { return d.path("cache") }
func (d Dir) Pages() string { return d.path("pages") }
func (d Dir) Temp() string  { return d.path("tmp") }

// TokenFile returns the path of the operator's first access token.
func (d Dir) TokenFile() string { return d.path("admin.token") }

// ListenAddress returns the address at which the node listened last, or "". It is a hint for local commands.
func (d Dir) ListenAddress() string {
	text, _ := os.ReadFile(d.path(listenFile))
	return string(bytes.TrimSpace(text))
}

// SaveListenAddress sets ListenAddress. Each start calls it, so the file need not survive a crash.
func (d Dir) SaveListenAddress(address string) error {
	return os.WriteFile(d.path(listenFile), []byte(address+"\n"), 0o600)
}

func (d Dir) path(name string) string { return filepath.Join(string(d), name) }

// NewID returns a fresh UUID.
func NewID() string { return uuid.NewString() }

// BootstrapFile is the name of a file in the data directory that allows a new node to create a cluster. Unlike
// cluster.bootstrap, it works once: the node deletes it, and it is lost with the directory.
const BootstrapFile = "bootstrap"

// BootstrapPending reports whether the directory has a BootstrapFile.
func (d Dir) BootstrapPending() bool {
	_, err := os.Stat(d.path(BootstrapFile))
	return err == nil
}

// ClearBootstrap deletes the BootstrapFile, if there is one.
func (d Dir) ClearBootstrap() error {
	if err := os.Remove(d.path(BootstrapFile)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// CheckUser refuses root on another user's node, because that user could not read the files that root writes.
func (d Dir) CheckUser(uid int) error {
	info, err := os.Stat(d.path(file))
	if err != nil {
		info, err = os.Stat(string(d))
	}
	if uid != 0 || err != nil || hostfs.Owner(info) == 0 {
		return nil
	}
	return &gallery.Error{
		Kind:     gallery.ErrForbidden,
		Resource: string(d),
		Message: fmt.Sprintf(
			"the data directory belongs to user %d, who could not read files written by root; run the node as that user "+
				"(with the packages: systemctl start loggia), or give the directory to root with chown -R", hostfs.Owner(info)),
	}
}
