// Package clusterca reads the certificates of the CAs that clusters create. Unlike cluster/pki, clients may import it.
package clusterca

import (
	"crypto/x509"
	"time"
)

const (
	// Life is how long a CA is valid. Created relies on it being the same in all releases.
	Life = 20 * 365 * 24 * time.Hour
	// Scheme is that of the URI that names the cluster.
	Scheme = "loggia"
)

// ClusterOf returns the id of the cluster that has created a CA, or "" for any other certificate.
func ClusterOf(ca *x509.Certificate) string {
	for _, u := range ca.URIs {
		if ca.IsCA && u.Scheme == Scheme && u.Path == "" {
			return u.Host
		}
	}
	return ""
}

// Created returns when a cluster created a CA, to the second. NotBefore does not show that, because releases differ in
// how far they backdate it.
func Created(ca *x509.Certificate) time.Time {
	created := ca.NotAfter.Add(-Life)
	if created.Sub(ca.NotBefore) >= Life { // see pki.CA.ExtendedCertPEM
		return created.Add(-Life)
	}
	return created
}
