package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"loggia/testing/harness/clusterlab"
	"loggia/transfer/pack"
)

// meter is a proxy of a bucket. It counts the reads of packs, by nodes and through presigned URLs.
type meter struct {
	*httptest.Server
	transport       *http.Transport
	requests, bytes atomic.Int64
	delay           atomic.Int64 // before each read of a pack, in nanoseconds
}

// startMeter writes the proxy's certificate to caFile.
func startMeter(b *clusterlab.Bucket, caFile string) (*meter, error) {
	target, err := url.Parse(b.Endpoint)
	if err != nil {
		return nil, err
	}
	ca, err := os.ReadFile(b.CAFile)
	if err != nil {
		return nil, err
	}
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(ca)

	quiet := log.New(io.Discard, "", 0) // nodes are stopped in the middle of requests
	m := &meter{transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: trusted}, MaxIdleConnsPerHost: 64}}
	m.Server = httptest.NewUnstartedServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) { // the signature covers the Host header, so that stays
			r.Out.URL.Scheme, r.Out.URL.Host = target.Scheme, target.Host
		},
		Transport:      m.transport,
		ModifyResponse: m.count,
		ErrorLog:       quiet,
	})
	m.Config.ErrorLog = quiet
	m.StartTLS()
	if err := os.WriteFile(caFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: m.Certificate().Raw}), 0o600); err != nil {
		m.close()
		return nil, err
	}
	return m, nil
}

func (m *meter) count(r *http.Response) error {
	inPacks := func(kind pack.Kind) bool { return strings.Contains(r.Request.URL.Path, fmt.Sprintf("/%c/", kind)) }
	if r.Request.Method == http.MethodGet && (inPacks(pack.Data) || inPacks(pack.Nodes)) {
		m.requests.Add(1)
		m.bytes.Add(r.ContentLength)
		time.Sleep(time.Duration(m.delay.Load()))
	}
	return nil
}

// cost is what a job has read from a bucket.
type cost struct {
	Requests int64   `json:"requests"`
	Bytes    int64   `json:"bytes"`
	Seconds  float64 `json:"seconds"`
}

func (m *meter) measure(delay time.Duration, job func() error) (cost, error) {
	m.requests.Store(0)
	m.bytes.Store(0)
	m.delay.Store(int64(delay))
	defer m.delay.Store(0)
	began := time.Now()
	err := job()
	return cost{m.requests.Load(), m.bytes.Load(), time.Since(began).Seconds()}, err
}

func (m *meter) close() {
	m.CloseClientConnections()
	m.Close()
	m.transport.CloseIdleConnections()
}
