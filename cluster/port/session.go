package port

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
)

// allowResumption lets the client of one connection resume a session, if that began with the certificate that conf
// presents now. A client thus verifies a renewed certificate, or one of a new CA, on its next connection.
func (p *Port) allowResumption(conf *tls.Config) {
	certificate := sha256.Sum256(bytes.Join(conf.Certificates[0].Certificate, nil))
	conf.WrapSession = func(c tls.ConnectionState, s *tls.SessionState) ([]byte, error) {
		s.Extra = [][]byte{certificate[:]}
		return p.tls.EncryptTicket(c, s)
	}
	conf.UnwrapSession = func(ticket []byte, c tls.ConnectionState) (*tls.SessionState, error) {
		s, err := p.tls.DecryptTicket(ticket, c)
		if s == nil || len(s.Extra) != 1 || !bytes.Equal(s.Extra[0], certificate[:]) {
			return nil, err
		}
		return s, nil
	}
}
