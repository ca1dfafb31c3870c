//go:build full

package simulation

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"loggia/agent/follow"
	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/internal/digest"
	"loggia/transfer/pull"
)

const hostsObey property = "a host never installs what it knows to be revoked"

func init() { register(operation{"fail a host over after a revocation", 2, with((*sim).failHostOver)}) }

const (
	hostIP       = "10.0.3.1"
	hostInterval = 10 * time.Second
)

// host runs `loggia pull --follow` on the latest version of a gallery's image.
type host struct {
	of   galleryState
	file string
	stop func()

	mu        sync.Mutex
	installed []string
}

// start runs the host with the addresses of all nodes, beginning with first.
func (h *host) start(s *sim, first *machine) {
	addresses := []string{"https://" + first.ip + ":" + apiPort}
	for _, m := range s.nodes {
		if m != first {
			addresses = append(addresses, "https://"+m.ip+":"+apiPort)
		}
	}
	network, owner := s.net.Host(hostIP), h.of.owner
	cl, err := client.New(client.Options{Addresses: addresses, Token: owner.token, CACert: s.ca, Subscription: owner.subscription,
		Dial: func(ctx context.Context, _, addr string) (net.Conn, error) { return network.Dial(ctx, addr) }})
	s.require(err)
	install := func(ctx context.Context, v v1.Version, _ bool) error {
		root, err := digest.Parse(v.Disks[0].Root)
		if err != nil {
			return err
		}
		_, err = pull.Run(ctx, cl.Disk(v.Gallery, v.Image, v.Name, v.Disks[0].LUN),
			pull.Options{Root: root, Out: h.file, NoSync: true, TempDir: s.dir, InFlight: 1, Workers: 1})
		if err == nil {
			h.mu.Lock()
			defer h.mu.Unlock()
			h.installed = append(h.installed, v.Name)
		}
		return err
	}
	ctx, cancel := context.WithCancel(s.t.Context())
	done := make(chan error, 1)
	go func() {
		done <- follow.Run(ctx, follow.Options{Client: cl, File: h.file, Interval: hostInterval, Install: install,
			Name: follow.Name{Gallery: h.of.name, Image: "os", Version: "latest"}})
	}()
	h.stop = func() {
		cancel()
		s.require(<-done)
		cl.Close()
	}
}

func (h *host) history() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.installed)
}

// await waits until the host has installed exactly these versions, and compares its file with the last.
func (h *host) await(s *sim, versions ...version) {
	var want []string
	for _, v := range versions {
		want = append(want, v.name)
	}
	if err := s.within(recoveryLimit, func() error {
		if got := h.history(); len(got) < len(want) {
			return fmt.Errorf("the host installed %v, want %v", got, want)
		}
		return nil
	}); err != nil {
		s.violate(released, "%v", err)
	}
	if got := h.history(); !slices.Equal(got, want) {
		s.violate(hostsObey, "the host installed %v, want %v", got, want)
	}
	data, err := os.ReadFile(h.file)
	if last := versions[len(versions)-1]; err != nil || !slices.Equal(data, last.data) {
		s.violate(identical, "the host's file is not %s: %v", last, err)
	}
}

// hostOnBadRelease publishes two versions to all regions, and returns a running host that has installed the newer.
func (s *sim) hostOnBadRelease(g galleryState, at *machine) (h *host, good, bad version) {
	var made []version
	for range 2 {
		v := s.newVersion(g, "os", s.regionNames()[0], s.newData())
		v.regions = s.regionNames()
		if s.publishVersion(v); s.model[v.id] == nil {
			return nil, good, bad
		}
		v.check(s)
		made = append(made, v)
	}
	h = &host{of: g, file: filepath.Join(s.t.TempDir(), "disk.raw")}
	h.start(s, at)
	h.await(s, made[1])
	return h, made[0], made[1]
}

// failHostOver lets a host go back after a revocation, and then leaves it only a node that has missed the revocation.
func (s *sim) failHostOver(g galleryState) {
	if len(s.nodes) == 1 {
		return
	}
	s.awaitCalm()
	stale := s.nodeIn()
	h, good, bad := s.hostOnBadRelease(g, s.beside(stale, 0))
	if h == nil {
		return
	}
	defer func() { h.stop() }()
	s.net.Cut(hostIP, stale.ip)
	heal := s.partition(stale)
	bad = s.revokeWithout(stale, bad)
	h.await(s, bad, good)

	s.note("FAULT: the host reaches only %s", stale.name)
	s.net.Heal(hostIP, stale.ip)
	for _, m := range s.nodes {
		if m != stale {
			s.net.Cut(hostIP, m.ip)
		}
	}
	if s.oneIn(2) {
		h.stop()
		h.start(s, stale)
	}
	<-time.After(3 * time.Minute)
	h.await(s, bad, good)
	heal()
	if s.oneIn(2) {
		s.undoRevocation(bad)
		h.await(s, bad, good, bad)
	}
}
