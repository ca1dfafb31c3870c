package client

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"loggia/api/v1"
	"loggia/cluster/pki"
)

func TestOnlyAnEarlierCAOfTheSameClusterIsDistrusted(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	configured, err := pki.NewCA("own", time.Now())
	check(err)
	key, request, err := pki.NewKey()
	check(err)
	cert, err := configured.Issue(request, pki.Node{Cluster: "own", ID: "node"}, []string{"127.0.0.1"}, time.Now())
	check(err)
	pair, err := tls.X509KeyPair(cert, key)
	check(err)
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()

	for _, learned := range []struct {
		cluster string
		later   time.Duration
		rejects bool
	}{{"own", time.Hour, true}, {"own", -time.Hour, false}, {"other", time.Hour, false}} {
		ca, err := pki.NewCA(learned.cluster, time.Now().Add(learned.later))
		check(err)
		cas := []string{string(ca.CertPEM())}
		c, err := New(Options{Addresses: []string{server.URL}, CAPEM: string(configured.CertPEM())})
		check(err)
		defer c.Close()
		connect := func(source string) {
			response, err := c.http.Get(server.URL)
			if err == nil {
				response.Body.Close()
			}
			if errors.As(err, new(x509.UnknownAuthorityError)) != learned.rejects || err != nil && !learned.rejects {
				t.Errorf("a CA of %s, after learning %+v: %v", source, learned, err)
			}
		}
		system := c.transport.current.Load().TLSClientConfig.RootCAs
		check(c.Learn(v1.Connection{CAs: cas}, nil))
		connect("the file")
		c.transport.trust(system, newLearnedCAs(cas, nil))
		connect("a pool that keeps it")
	}
}
