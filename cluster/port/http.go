package port

import (
	"crypto/tls"
	"net/http"
)

// ConfigureHTTP configures a server for the listeners Clients and Peers. Their connections have completed the TLS
// handshake, and the server must speak the negotiated protocol, including HTTP/2.
func ConfigureHTTP(s *http.Server) {
	s.Protocols = new(http.Protocols)
	s.Protocols.SetHTTP1(true)
	s.Protocols.SetHTTP2(true)
	s.TLSConfig = &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: []string{protoH2, protoH1}}
}
