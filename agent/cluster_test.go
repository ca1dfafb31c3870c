package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"loggia/api/client"
	"loggia/api/respond"
	"loggia/api/v1"
	"loggia/gallery"
)

// fakeCluster serves versions and long polls from a state that the test sets. It works in virtual time.
type fakeCluster struct {
	access client.Options

	mu       sync.Mutex
	position v1.Position
	changed  chan struct{}
	versions map[string]v1.Version // by GALLERY/IMAGE/NUMBER
	channels map[string]string     // GALLERY/IMAGE/CHANNEL -> number
	purged   []v1.RevokedVersion   // revoked and then deleted; Follow is GALLERY/IMAGE
	refusal  error                 // the response to all requests
	held     bool                  // channels do not resolve, as during a download hold
	frozen   string                // the address of a node that never responds
	cutOff   string                // the address of a node that cannot connect to the leader
	report   v1.AgentReport
	errors   []string // of all reports
	requests int
	reports  []v1.AgentReport

	matches  map[string][]string
	retry    uint64
	noLeader bool
	offering bool // polls carry offers, unlike those of release 0.4.0
	halted   bool // offers are held
	lookups  int

	connection           *v1.Connection
	polledAt, resolvedIn string // the address of the last report, and the region of the last lookup that named one
}

// pipes is a listener in memory.
type pipes struct {
	conns  chan net.Conn
	closed context.Context
	close  func()
}

func (p pipes) Accept() (net.Conn, error) {
	select {
	case conn := <-p.conns:
		return conn, nil
	case <-p.closed.Done():
		return nil, net.ErrClosed
	}
}

func (p pipes) Close() error { p.close(); return nil }
func (pipes) Addr() net.Addr { return &net.TCPAddr{} }

func (p pipes) dial(context.Context, string, string) (net.Conn, error) {
	near, far := net.Pipe()
	select {
	case p.conns <- far:
		return near, nil
	case <-p.closed.Done():
		return nil, net.ErrClosed
	}
}

func newCluster(t *testing.T) *fakeCluster {
	c := &fakeCluster{position: v1.Position{Cluster: "c", Generation: 1, Index: 1}, changed: make(chan struct{}),
		versions: map[string]v1.Version{}, channels: map[string]string{}}
	listener := pipes{conns: make(chan net.Conn)}
	listener.closed, listener.close = context.WithCancel(context.Background())
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: c, ErrorLog: log.New(io.Discard, "", 0)}}
	server.StartTLS()
	t.Cleanup(server.Close)
	c.access = client.Options{Addresses: []string{"https://127.0.0.1:1", "https://127.0.0.1:2"}, Dial: listener.dial,
		CAPEM: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))}
	return c
}

// change runs fn as one Raft entry.
func (c *fakeCluster) change(fn func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.position.Index++
	fn()
	close(c.changed)
	c.changed = make(chan struct{})
}

// publish creates GALLERY/IMAGE/NUMBER with one disk for each root.
func (c *fakeCluster) publish(name string, roots ...string) {
	v := v1.Version{Name: path.Base(name), Published: time.Now()}
	for i, root := range roots {
		v.Disks = append(v.Disks, v1.Disk{LUN: i - 1, Root: root, Data: 1})
	}
	c.change(func() { c.versions[name] = v })
}

func (c *fakeCluster) move(channel, number string) { c.change(func() { c.channels[channel] = number }) }

// release publishes a version of g/i, whose root is its number, and moves stable to it.
func (c *fakeCluster) release(number string) {
	c.publish("g/i/"+number, number)
	c.move(stable, number)
}

// revoke revokes a version of g/i, and moves its channels to the fallback, if there is one.
func (c *fakeCluster) revoke(number, fallback string) {
	c.change(func() {
		v := c.versions["g/i/"+number]
		v.Revocation = &v1.Revocation{Reason: "backdoor"}
		c.versions["g/i/"+number] = v
		for name, current := range c.channels {
			if strings.HasPrefix(name, "g/i/") && current == number && fallback != "" {
				c.channels[name] = fallback
			}
		}
	})
}

func (c *fakeCluster) undo(number string) {
	c.change(func() {
		v := c.versions["g/i/"+number]
		v.Revocation, v.RevocationUndone = nil, c.position.Index
		c.versions["g/i/"+number], c.channels[stable] = v, number
	})
}

func (c *fakeCluster) delete(number string) {
	c.change(func() {
		if v := c.versions["g/i/"+number]; v.Revocation != nil {
			c.purged = append(c.purged, v1.RevokedVersion{Follow: stable, Version: number, Root: v.Disks[0].Root})
		}
		delete(c.versions, "g/i/"+number)
	})
}

func (c *fakeCluster) refuse(err error) { c.change(func() { c.refusal = err }) }

// reported returns the last report on the first image.
func (c *fakeCluster) reported() v1.ImageReport {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.report.Images[0]
}

func (c *fakeCluster) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var request v1.AgentSync
	body, _ := io.ReadAll(r.Body)
	_ = json.Unmarshal(body, &request)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests++
	wait := func(change <-chan struct{}, timeout time.Duration) {
		c.mu.Unlock()
		defer c.mu.Lock()
		select {
		case <-change:
		case <-time.After(timeout):
		case <-r.Context().Done():
		}
	}
	if r.Host == c.frozen {
		wait(nil, time.Hour)
		return
	}
	var out any
	var err error
	if r.Method == http.MethodPost && c.refusal == nil {
		c.report, c.polledAt = request.Report, r.Host
		c.reports = append(c.reports, c.report)
		for _, image := range c.report.Images {
			if image.Error != "" {
				c.errors = append(c.errors, image.Error)
			}
		}
		if request.Cursor == c.position.String() {
			wait(c.changed, time.Duration(request.WaitSeconds)*time.Second)
		}
		out = v1.AgentSyncResult{Host: "h", Connection: c.connection, Cursor: c.position.String(), Revoked: c.revoked(),
			Matches: c.matches, Retry: c.retry, NoLeader: c.noLeader, CutOff: r.Host == c.cutOff, Offers: c.offers(request), Position: c.position}
	} else if r.Host == c.cutOff && r.URL.Query().Get("consistency") == "strong" {
		err = &gallery.Error{Kind: gallery.ErrNoLeader}
	} else {
		c.lookups++
		c.resolvedIn = cmp.Or(r.URL.Query().Get("region"), c.resolvedIn)
		out, err = c.get(strings.Split(r.URL.Path, "/"))
	}
	w.Header().Set(v1.PositionHeader, c.position.String())
	if err = cmp.Or(c.refusal, err); err != nil {
		status, e := v1.FromError(err)
		respond.JSON(w, status, v1.ErrorBody{Error: e})
		return
	}
	respond.JSON(w, http.StatusOK, out)
}

// offers is called with the lock held.
func (c *fakeCluster) offers(request v1.AgentSync) (all []v1.Offer) {
	if !c.offering || c.held || request.Cursor == c.position.String() {
		return nil
	}
	for _, image := range request.Report.Images {
		name, offer := strings.Split(image.Follow, "/"), v1.Offer{Follow: image.Follow, Image: v1.Image{OSType: "Linux"}}
		if v, err := c.get([]string{3: name[0], 5: name[1], 7: name[2]}); err != nil {
			_, e := v1.FromError(err)
			offer.Error = &e
		} else {
			offer.Version, offer.Held = v.(v1.Version), c.halted
		}
		all = append(all, offer)
	}
	return all
}

// revoked returns the revoked versions of g/i, including deleted ones. The caller holds the lock.
func (c *fakeCluster) revoked() []v1.RevokedVersion {
	all := slices.Clone(c.purged)
	for _, v := range c.versions {
		if v.Revocation != nil {
			all = append(all, v1.RevokedVersion{Follow: stable, Version: v.Name, Root: v.Disks[0].Root})
		}
	}
	return all
}

// get serves /v1/galleries/G/images/I and its versions.
func (c *fakeCluster) get(parts []string) (any, error) {
	if len(parts) == 7 {
		return v1.List[v1.Version]{Value: slices.Collect(maps.Values(c.versions))}, nil
	}
	if len(parts) < 8 {
		return v1.Image{OSType: "Linux"}, nil
	}
	image := fmt.Sprintf("%s/%s/", parts[3], parts[5])
	number, isChannel := c.channels[image+parts[7]]
	v, exists := c.versions[image+cmp.Or(number, parts[7])]
	switch {
	case isChannel && c.held:
		return nil, gallery.ErrUnavailable
	case !exists:
		return nil, gallery.ErrNotFound
	case isChannel && v.Revocation != nil:
		return nil, gallery.ErrRevoked
	}
	return v, nil
}

func (c *fakeCluster) allReports() []v1.AgentReport {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.reports
}

func (c *fakeCluster) lastReport() v1.AgentReport {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.report
}
