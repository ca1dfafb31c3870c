// Package pki is the cluster's own certificate authority and the names in its certificates.
package pki

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net/url"
	"time"

	"loggia/internal/clusterca"
	"loggia/internal/digest"
)

// Certificate lifetimes. A node renews its certificate after two thirds of its lifetime.
const (
	CALife   = clusterca.Life
	NodeLife = 90 * 24 * time.Hour
)

// A certificate is valid from before it is issued, because the issuer's clock may be ahead.
const (
	// nodeBackdating covers a clock that has local time in place of UTC, in any time zone.
	nodeBackdating = 15 * time.Hour
	// caBackdating is longer, because a node replaces its own certificate, while clients and join tokens pin the CA's.
	caBackdating = 366 * 24 * time.Hour
)

// CA issues the certificates of one cluster. It is safe for concurrent use.
type CA struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// NewCA makes a new authority for a cluster.
func NewCA(cluster string, now time.Time) (*CA, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("create CA key: %w", err)
	}
	// The subject is unique, because some trust stores keep one CA per subject and a rotation needs two.
	number := serial()
	subject := pkix.Name{CommonName: "Loggia cluster " + cluster, SerialNumber: number.Text(16)}
	t := &x509.Certificate{
		SerialNumber:          number,
		Subject:               subject,
		URIs:                  []*url.URL{clusterURI(cluster)},
		NotBefore:             now.Add(-caBackdating),
		NotAfter:              now.Add(CALife),
		IsCA:                  true,
		BasicConstraintsValid: true,
		MaxPathLenZero:        true,
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, t, t, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("create CA certificate: %w", err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("create CA certificate: %w", err)
	}
	return &CA{cert, key}, nil
}

func serial() *big.Int {
	n, _ := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127)) // crypto/rand never fails
	return n.Add(n, big.NewInt(1))
}

// CertPEM is the authority's certificate.
func (c *CA) CertPEM() []byte { return encode("CERTIFICATE", c.cert.Raw) }

// ExtendedCertPEM returns a certificate with the same name and key that is valid for CALife longer. It verifies all that
// the authority has issued. The result is the same on every call and every node.
func (c *CA) ExtendedCertPEM() ([]byte, error) {
	t := *c.cert
	t.SerialNumber = new(big.Int).Add(t.SerialNumber, big.NewInt(1))
	t.NotAfter = t.NotAfter.Add(CALife)
	der, err := x509.CreateCertificate(nil, &t, &t, c.key.Public(), c.key) // without randomness, ECDSA follows RFC 6979
	if err != nil {
		return nil, fmt.Errorf("extend CA certificate: %w", err)
	}
	return encode("CERTIFICATE", der), nil
}

// HashPEM returns the SHA-256 of a PEM certificate's DER form. Join tokens identify the CA by it.
func HashPEM(b []byte) (digest.Digest, error) {
	cert, err := ParseCert(b)
	if err != nil {
		return digest.Digest{}, err
	}
	return digest.Of(cert.Raw), nil
}

// Node is the identity in a node certificate.
type Node struct {
	Cluster string // UUID
	ID      string // UUID
}

// Issue signs a node's request. Hosts are the names and IP addresses under which clients reach it.
func (c *CA) Issue(csrPEM []byte, n Node, hosts []string, now time.Time) ([]byte, error) {
	block, _ := pem.Decode(csrPEM)
	if block == nil || block.Type != "CERTIFICATE REQUEST" {
		return nil, errors.New("certificate request: no PEM block CERTIFICATE REQUEST")
	}
	csr, err := x509.ParseCertificateRequest(block.Bytes)
	if err == nil {
		err = csr.CheckSignature()
	}
	if err != nil {
		return nil, fmt.Errorf("certificate request: %w", err)
	}
	t := &x509.Certificate{
		SerialNumber:          serial(),
		Subject:               pkix.Name{CommonName: "Loggia node " + n.ID},
		URIs:                  []*url.URL{nodeURI(n)},
		NotBefore:             now.Add(-nodeBackdating),
		NotAfter:              now.Add(NodeLife),
		BasicConstraintsValid: true,
		KeyUsage:              x509.KeyUsageDigitalSignature,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	t.DNSNames, t.IPAddresses = alternativeNames(n, hosts)
	der, err := x509.CreateCertificate(rand.Reader, t, c.cert, csr.PublicKey, c.key)
	if err != nil {
		return nil, fmt.Errorf("issue certificate: %w", err)
	}
	return encode("CERTIFICATE", der), nil
}

// NewKey makes a node's key and the request for its certificate, both PEM.
func NewKey() (keyPEM, csrPEM []byte, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, fmt.Errorf("create node key: %w", err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, nil, fmt.Errorf("encode key: %w", err)
	}
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
	if err != nil {
		return nil, nil, fmt.Errorf("create certificate request: %w", err)
	}
	return encode("PRIVATE KEY", der), encode("CERTIFICATE REQUEST", csr), nil
}

func encode(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

// ParseCert reads one certificate in PEM.
func ParseCert(b []byte) (*x509.Certificate, error) {
	block, _ := pem.Decode(b)
	if block == nil || block.Type != "CERTIFICATE" {
		return nil, errors.New("certificate: no PEM block CERTIFICATE")
	}
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("certificate: %w", err)
	}
	return cert, nil
}

func parseKey(b []byte) (*ecdsa.PrivateKey, error) {
	block, _ := pem.Decode(b)
	if block == nil || block.Type != "PRIVATE KEY" {
		return nil, errors.New("key: no PEM block PRIVATE KEY")
	}
	k, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("key: %w", err)
	}
	key, ok := k.(*ecdsa.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("key: is a %T, want ECDSA", k)
	}
	return key, nil
}

// ParseBundle reads all certificates in PEM text and skips other blocks. There must be at least one, and none
// may be truncated.
func ParseBundle(text []byte) ([]*x509.Certificate, error) {
	var certs []*x509.Certificate
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("certificate %d: %w", len(certs)+1, err)
		}
		certs = append(certs, cert)
	}
	if len(certs) < bytes.Count(text, []byte("-----BEGIN CERTIFICATE-----")) {
		return nil, errors.New("a PEM certificate is truncated or damaged")
	}
	if len(certs) == 0 {
		return nil, errors.New("no PEM certificate found")
	}
	return certs, nil
}
