package member

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"loggia/cluster/pki"
	"loggia/internal/textinput"
)

// APICertificate is the operator's own certificate, which the node presents to API clients. It is immutable.
type APICertificate struct {
	tls.Certificate
	certPEM, keyPEM []byte
}

// LoadAPICertificate reads a certificate chain and its key. It returns current, which may be nil, if the files
// have not changed, and nil if no file is configured.
func LoadAPICertificate(certFile, keyFile string, current *APICertificate) (*APICertificate, error) {
	if certFile == "" {
		return nil, nil
	}
	certPEM, err := textinput.ReadFile(certFile)
	if err != nil {
		return nil, fmt.Errorf("tls.cert_file: %w", err)
	}
	keyPEM, err := textinput.ReadFile(keyFile)
	if err != nil {
		return nil, fmt.Errorf("tls.key_file: %w", err)
	}
	if current != nil && bytes.Equal(certPEM, current.certPEM) && bytes.Equal(keyPEM, current.keyPEM) {
		return current, nil
	}
	if _, err := pki.ParseBundle(certPEM); err != nil {
		return nil, fmt.Errorf("tls.cert_file: %s: %w", certFile, err)
	}
	pair, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		return nil, fmt.Errorf("tls.key_file: %s must hold the unencrypted PEM key of the first certificate in %s: %w",
			keyFile, certFile, err)
	}
	if len(pair.Leaf.DNSNames)+len(pair.Leaf.IPAddresses) == 0 {
		return nil, fmt.Errorf("tls.cert_file: %s has no subject alternative name; reissue it with the names "+
			"that clients connect to", certFile)
	}
	return &APICertificate{pair, certPEM, keyPEM}, nil
}

// CheckValidity reports a certificate that has expired or is not valid yet. c may be nil.
func (c *APICertificate) CheckValidity(now time.Time) error {
	if c != nil && (now.Before(c.Leaf.NotBefore) || now.After(c.Leaf.NotAfter)) {
		return fmt.Errorf("tls.cert_file: the certificate is only valid from %s to %s; install a current one",
			c.Leaf.NotBefore.Format(time.RFC3339), c.Leaf.NotAfter.Format(time.RFC3339))
	}
	return nil
}

// Serves reports whether a client gets this certificate rather than the node's. The node's is kept for addresses
// that only it covers, such as localhost. serverName is empty for a client that connects to an IP address.
func (c *APICertificate) Serves(serverName string, nodeCert *x509.Certificate) bool {
	if serverName == "" {
		return len(c.Leaf.IPAddresses) > 0
	}
	return c.Leaf.VerifyHostname(serverName) == nil || nodeCert == nil || nodeCert.VerifyHostname(serverName) != nil
}

// Lists reports whether the certificate names host exactly. A wildcard does not count: it covers other services too.
func (c *APICertificate) Lists(host string) bool {
	return slices.Contains(c.Leaf.DNSNames, strings.ToLower(host)) ||
		slices.ContainsFunc(c.Leaf.IPAddresses, net.ParseIP(host).Equal)
}
