package client

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"

	"loggia/api/v1"
	"loggia/internal/clusterca"
)

// maxReportedCAs limits v1.ConfiguredTrust.CAs. It is more than a node keeps.
const maxReportedCAs = 16

// learnedCAs decides which configured CAs a client no longer trusts. The zero value excludes none.
type learnedCAs struct {
	current []*x509.Certificate
	retired []string // fingerprints
}

func newLearnedCAs(current, retired []string) learnedCAs {
	return learnedCAs{certificatesIn([]byte(strings.Join(current, "\n"))), slices.Clone(retired)}
}

func (l learnedCAs) equal(other learnedCAs) bool {
	return slices.Equal(l.retired, other.retired) && slices.EqualFunc(l.current, other.current, (*x509.Certificate).Equal)
}

// isCurrent compares keys, because a CA that was extended has two certificates.
func (l learnedCAs) isCurrent(ca *x509.Certificate) bool {
	return slices.ContainsFunc(l.current, func(c *x509.Certificate) bool {
		return bytes.Equal(c.RawSubjectPublicKeyInfo, ca.RawSubjectPublicKeyInfo)
	})
}

// isUnlisted reports whether ca is one of the cluster's, but not a current one.
func (l learnedCAs) isUnlisted(ca *x509.Certificate) bool {
	cluster := clusterca.ClusterOf(ca)
	sameCluster := slices.ContainsFunc(l.current, func(c *x509.Certificate) bool { return clusterca.ClusterOf(c) == cluster })
	return cluster != "" && sameCluster && !l.isCurrent(ca)
}

// excludes reports whether ca is retired. An unlisted CA that is newer than the current ones may be their successor, which
// an operator has installed on a host that missed a rotation.
func (l learnedCAs) excludes(ca *x509.Certificate) bool {
	if slices.Contains(l.retired, fingerprintOf(ca)) {
		return !l.isCurrent(ca)
	}
	isLater := func(c *x509.Certificate) bool { return clusterca.Created(c).After(clusterca.Created(ca)) }
	return l.isUnlisted(ca) && slices.ContainsFunc(l.current, isLater)
}

// verify rejects a server for which only excluded CAs vouch. A CA cannot be removed from the system's trust store.
func (l learnedCAs) verify(s tls.ConnectionState) error {
	for _, chain := range s.VerifiedChains {
		if !slices.ContainsFunc(chain, l.excludes) {
			return nil
		}
	}
	return &tls.CertificateVerificationError{UnverifiedCertificates: s.PeerCertificates, Err: x509.UnknownAuthorityError{}}
}

// UnlistedCAs returns the fingerprints of the configured CAs that a cluster has created, but does not report. If the report
// is current, they are retired. The CAs of an operator or of another cluster are never among them.
func (c *Client) UnlistedCAs(cluster v1.Connection) (fingerprints []string) {
	learned := newLearnedCAs(cluster.CAs, nil)
	for _, ca := range certificatesIn(c.ownCAs) {
		if learned.isUnlisted(ca) {
			fingerprints = append(fingerprints, fingerprintOf(ca))
		}
	}
	return fingerprints
}

// ConfiguredTrust returns what the client trusts besides cluster.CAs, after Learn with the same arguments.
func (c *Client) ConfiguredTrust(cluster v1.Connection, retired []string) *v1.ConfiguredTrust {
	learned := newLearnedCAs(cluster.CAs, retired)
	trust := &v1.ConfiguredTrust{System: c.ownCAs == nil}
	for _, ca := range certificatesIn(c.ownCAs) {
		if !learned.isCurrent(ca) && !learned.excludes(ca) && len(trust.CAs) < maxReportedCAs {
			trust.CAs = append(trust.CAs, fingerprintOf(ca))
		}
	}
	return trust
}

func fingerprintOf(cert *x509.Certificate) string { return fmt.Sprintf("%x", sha256.Sum256(cert.Raw)) }

// certificatesIn skips the same blocks as x509.CertPool.AppendCertsFromPEM.
func certificatesIn(text []byte) (certs []*x509.Certificate) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" || len(block.Headers) > 0 {
			continue
		}
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil {
			certs = append(certs, cert)
		}
	}
	return certs
}
