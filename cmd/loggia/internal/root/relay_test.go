package root

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"regexp"
	"strconv"
	"sync"
	"testing"
	"time"

	"loggia/internal/backoff"
	"loggia/internal/httpclient"
	"loggia/testing/harness/simnet"
)

// A fault is what a relay does in place of passing on a node's response.
type fault string

const (
	htmlPage    fault = "a block page"
	jsonPage    fault = "a block page in JSON"
	emptyPage   fault = "an empty block page"
	silence     fault = "silence"
	cutResponse fault = "a cut response"
	interrupted fault = "an interruption" // silence, during which the user presses Ctrl-C
)

// upstream lets a relay in virtual time call a real node. Virtual time stands still during a call, because the relay
// waits on channels from outside its bubble.
type upstream struct {
	turn      chan struct{}
	requests  chan *http.Request
	responses chan response
}

type response struct {
	status int
	header http.Header
	body   []byte
}

func startUpstream(t *testing.T, address string) upstream {
	u := upstream{make(chan struct{}, 1), make(chan *http.Request), make(chan response)}
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	t.Cleanup(func() {
		close(u.requests)
		transport.CloseIdleConnections()
	})
	go func() {
		for r := range u.requests {
			r.URL.Scheme, r.URL.Host = "https", address
			out := response{status: http.StatusBadGateway}
			if resp, err := transport.RoundTrip(r); err == nil {
				out.status, out.header = resp.StatusCode, resp.Header
				out.body, _ = io.ReadAll(resp.Body)
				resp.Body.Close()
			}
			u.responses <- out
		}
	}()
	return u
}

func (u upstream) call(r *http.Request, body []byte) response {
	out, _ := http.NewRequest(r.Method, r.URL.RequestURI(), bytes.NewReader(body))
	out.Header = r.Header.Clone()
	u.turn <- struct{}{}
	defer func() { <-u.turn }()
	u.requests <- out
	return <-u.responses
}

// harmless matches the requests other than GET that leave the cluster as the next command expects it.
var harmless = regexp.MustCompile(`^/v1/uploads|/(frames|links|estimate|preview|verify|backup|token)$`)

func isChange(r *http.Request) bool {
	return r.Method != http.MethodGet && !harmless.MatchString(r.URL.Path)
}

// relay stands between one command and the node. It passes on some requests, and applies its fault to all later ones.
// It never passes on a change, so all commands can share one cluster.
type relay struct {
	node      upstream
	fault     fault
	pass      int // how many requests pass
	interrupt func()

	mu            sync.Mutex
	requests      int
	faulted       bool
	blockedChange bool
}

// decide reports whether a request gets the fault.
func (y *relay) decide(isChange bool) bool {
	y.mu.Lock()
	defer y.mu.Unlock()
	y.requests++
	y.blockedChange = y.blockedChange || isChange
	y.faulted = y.faulted || isChange || y.requests > y.pass
	return y.faulted
}

func (y *relay) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	faulted := y.decide(isChange(r))
	if !faulted && r.URL.Path == "/v1/events" { // a stream that never ends would stop the clock, and the client can poll
		http.NotFound(w, r)
		return
	}
	if !faulted {
		answer := y.node.call(r, body)
		maps.Copy(w.Header(), answer.header)
		w.WriteHeader(answer.status)
		w.Write(answer.body)
		return
	}

	switch y.fault {
	case htmlPage:
		io.WriteString(w, "<html><body>Blocked by policy.</body></html>")
	case jsonPage:
		w.Header().Set("Content-Type", "application/json")
		io.WriteString(w, `{"status": "blocked", "message": "Blocked by policy."}`)
	case emptyPage:
	case cutResponse:
		backoff.Sleep(r.Context(), 5*time.Second) // keeps the number of retries low
		w.Header().Set("Content-Length", strconv.Itoa(100))
		w.Header().Set("Content-Type", "application/octet-stream")
		io.WriteString(w, `{"value": []}`)
	case interrupted:
		y.interrupt()
		fallthrough
	case silence:
		<-r.Context().Done()
	}
}

// start serves the relay on a simulated network, to which the returned context connects whatever the address.
func (y *relay) start(t *testing.T, certificate tls.Certificate) (context.Context, io.Closer) {
	network := simnet.New(1, time.Millisecond)
	listener, err := network.Host("relay").Listen("443")
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: y, ErrorLog: log.New(io.Discard, "", 0)}
	go server.Serve(tls.NewListener(listener, &tls.Config{
		Certificates:     []tls.Certificate{certificate},
		CurvePreferences: []tls.CurveID{tls.X25519},
	}))
	client := network.Host("client")
	return httpclient.WithNetwork(t.Context(), func(ctx context.Context, _, _ string) (net.Conn, error) {
		return client.Dial(ctx, "relay:443")
	}), server
}

// relayCertificate returns a certificate for loopback that is valid in both virtual and real time, and its PEM.
func relayCertificate(t *testing.T) (tls.Certificate, []byte) {
	public, private, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{
		NotBefore:   time.Unix(0, 0),
		NotAfter:    time.Now().AddDate(1, 0, 0),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private}, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}
