package pki

import (
	"crypto/x509"
	"time"
)

// ClusterOf returns the id of the cluster that has created a CA, or "" for any other certificate.
func ClusterOf(ca *x509.Certificate) string {
	for _, u := range ca.URIs {
		if ca.IsCA && u.Scheme == scheme && u.Path == "" {
			return u.Host
		}
	}
	return ""
}

// Created returns when a cluster created a CA, to the second. NotBefore does not show that, because releases differ in
// how far they backdate it.
func Created(ca *x509.Certificate) time.Time {
	created := ca.NotAfter.Add(-CALife)
	if created.Sub(ca.NotBefore) >= CALife { // see CA.ExtendedCertPEM
		return created.Add(-CALife)
	}
	return created
}
