package membership

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"

	"loggia/internal/digest"
)

// ErrUntrusted means that the server does not belong to the token's cluster.
var ErrUntrusted = errors.New("the server does not belong to the join token's cluster")

// pinPrefix starts an ALPN entry that is never negotiated. It tells the server which CA the join token pins,
// because the server may have several certificates.
const pinPrefix = "loggia-join-"

// PinnedCA returns the CA that a client configured by Trust expects.
func PinnedCA(hello *tls.ClientHelloInfo) (digest.Digest, bool) {
	for _, proto := range hello.SupportedProtos {
		if text, ok := strings.CutPrefix(proto, pinPrefix); ok {
			if hash, err := hex.DecodeString(text); err == nil && len(hash) == digest.Size {
				return digest.Digest(hash), true
			}
		}
	}
	return digest.Digest{}, false
}

// Trust returns a TLS configuration that accepts only a server whose chain ends in the CA with the given hash. The
// server must send that CA along with its own certificate.
func Trust(ca digest.Digest, now func() time.Time) *tls.Config {
	return &tls.Config{
		MinVersion:         tls.VersionTLS13,
		NextProtos:         []string{"http/1.1", pinPrefix + hex.EncodeToString(ca[:])},
		InsecureSkipVerify: true, // VerifyConnection verifies instead, because only the CA's hash is known
		VerifyConnection: func(s tls.ConnectionState) error {
			roots := x509.NewCertPool()
			found := false
			for _, c := range s.PeerCertificates {
				if c.IsCA && digest.Of(c.Raw) == ca {
					roots.AddCert(c)
					found = true
				}
			}
			if !found {
				return fmt.Errorf("%w: it does not show the CA with hash %s; if the CA was rotated, create a new token",
					ErrUntrusted, ca.Short())
			}

			_, err := s.PeerCertificates[0].Verify(x509.VerifyOptions{
				Roots:       roots,
				CurrentTime: now(),
				KeyUsages:   []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
			})
			if err != nil {
				return fmt.Errorf("%w: %w", ErrUntrusted, err)
			}
			return nil
		},
	}
}
