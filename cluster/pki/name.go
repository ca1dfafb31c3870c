package pki

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"loggia/internal/clusterca"
)

// ErrPeer means that a certificate does not identify the expected node.
var ErrPeer = errors.New("peer certificate")

const scheme = clusterca.Scheme

func clusterURI(cluster string) *url.URL { return &url.URL{Scheme: scheme, Host: cluster} }

func nodeURI(n Node) *url.URL {
	return &url.URL{Scheme: scheme, Host: n.Cluster, Path: "/node/" + n.ID}
}

// NodeOf returns the identity in a node certificate, without verifying the certificate.
func NodeOf(cert *x509.Certificate) (Node, error) {
	for _, u := range cert.URIs {
		if id, ok := strings.CutPrefix(u.Path, "/node/"); ok && u.Scheme == scheme && id != "" {
			return Node{Cluster: u.Host, ID: id}, nil
		}
	}
	return Node{}, fmt.Errorf("%w: has no node id", ErrPeer)
}

// VerifyAny verifies a chain (leaf first) against any of the authorities, and returns the node that it identifies.
// usage is server or client authentication.
func VerifyAny(chain, authorities []*x509.Certificate, cluster string, usage x509.ExtKeyUsage, now time.Time) (Node, error) {
	if len(chain) == 0 {
		return Node{}, fmt.Errorf("%w: none was presented", ErrPeer)
	}
	roots := x509.NewCertPool()
	for _, ca := range authorities {
		if ca != nil {
			roots.AddCert(ca)
		}
	}
	if _, err := chain[0].Verify(x509.VerifyOptions{Roots: roots, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{usage}}); err != nil {
		return Node{}, fmt.Errorf("%w: %w", ErrPeer, err)
	}
	n, err := NodeOf(chain[0])
	if err == nil && n.Cluster != cluster {
		err = fmt.Errorf("%w: belongs to cluster %s, expected %s", ErrPeer, n.Cluster, cluster)
	}
	return n, err
}

// RenewAt returns the time at which a certificate should be renewed.
func RenewAt(cert *x509.Certificate) time.Time {
	return cert.NotAfter.Add(-min(cert.NotAfter.Sub(cert.NotBefore), NodeLife) / 3)
}

func alternativeNames(n Node, hosts []string) (names []string, addresses []net.IP) {
	names = []string{n.ID}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			addresses = append(addresses, ip)
		} else if host != "" {
			names = append(names, host)
		}
	}
	return names, addresses
}

// HasHosts reports whether a node's certificate was issued for exactly these hosts.
func HasHosts(cert *x509.Certificate, hosts []string) bool {
	n, err := NodeOf(cert)
	names, addresses := alternativeNames(n, hosts)
	return err == nil && slices.Equal(names, cert.DNSNames) && slices.EqualFunc(addresses, cert.IPAddresses, net.IP.Equal)
}
