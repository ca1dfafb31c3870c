//go:build full

package simulation

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http/httptrace"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"loggia/agent"
	"loggia/agent/driver"
	"loggia/agent/driver/directory"
	"loggia/api/client"
	"loggia/internal/digest"
	"loggia/transfer/pull"
	"loggia/transfer/serve/servetest"
)

const (
	agentIP      = "10.0.3.2"
	agentKeeps   = 2
	dialTimeout  = 10 * time.Second // as in the client's own dialer
	agentLogSize = 64 << 10
)

// agentProcess runs `loggia agent` with the directory driver, on the channel "stable" of one image.
type agentProcess struct {
	gallery, region, token string
	dir                    string
	downloads              atomic.Int32
	history                diskHistory
	// admit sees each download before it starts, and can fail it.
	admit func(version string) error

	file      []string // the addresses in its file, beside which ca.crt is its CA
	keepFile  bool     // nobody updates the file
	addresses []string // while it runs
	cancel    func()
}

func (p *agentProcess) images() string { return filepath.Join(p.dir, "images") }

// start runs the agent with the addresses of its region, unless it already does.
func (p *agentProcess) start(s *sim) {
	var addresses []string
	for _, m := range s.nodes {
		if m.region == p.region {
			addresses = append(addresses, "https://"+m.ip+":"+apiPort)
		}
	}
	if p.keepFile {
		addresses = p.file
	}
	if slices.Equal(addresses, p.addresses) {
		return
	}
	p.stop()
	ca := filepath.Join(p.dir, "ca.crt")
	if !p.keepFile {
		bundle, err := os.ReadFile(s.ca)
		s.require(errors.Join(err, os.WriteFile(ca, bundle, 0o600)))
		p.file = addresses
	}
	network := s.net.Host(agentIP)
	cl, err := client.New(client.Options{Addresses: addresses, Token: p.token, CACert: ca,
		Dial: func(ctx context.Context, _, addr string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, dialTimeout)
			defer cancel()
			return network.Dial(ctx, addr)
		}})
	s.require(err)
	d, err := directory.New(directory.Config{Path: p.images()}, driver.Env{Name: "os", Channel: "stable"})
	s.require(err)
	log, err := os.OpenFile(filepath.Join(p.dir, "log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	s.require(err)
	ctx, cancel := context.WithCancel(httptrace.WithClientTrace(s.t.Context(), &httptrace.ClientTrace{GetConn: func(string) { p.recordDisk() }}))
	done := make(chan error, 1)
	go func() {
		done <- agent.Run(ctx, agent.Options{Client: cl, State: filepath.Join(p.dir, "state"), Log: slog.New(slog.NewTextHandler(log, nil)),
			Downloader: agentDownloader{p, cl},
			Images: []agent.Image{{Gallery: p.gallery, Image: "os", Channel: "stable", Name: "os", DriverName: "directory", Driver: d,
				Keep: agentKeeps}}})
	}()
	p.addresses, p.cancel = addresses, func() {
		cancel()
		if err := <-done; err != nil {
			s.t.Errorf("the agent failed: %v", err)
		}
		cl.Close()
		log.Close()
	}
}

func (p *agentProcess) stop() {
	if p.addresses != nil {
		p.addresses = nil
		p.cancel()
	}
}

func (p *agentProcess) download(ctx context.Context, cl *client.Client, q agent.Download) error {
	root, err := digest.Parse(q.Disk.Root)
	if err == nil && p.admit != nil {
		err = p.admit(q.Version.Name)
	}
	if err != nil {
		return err
	}
	o := pull.Options{Root: root, Out: q.Path, NoSync: true, TempDir: p.dir, InFlight: 1, Workers: 1, Deltas: pull.DeltasAlways}
	if seed, err := os.ReadFile(q.Seed.Path); err == nil {
		o.Seed = servetest.Disk(seed)
	}
	p.downloads.Add(1)
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	_, err = pull.Run(ctx, cl.Disk(q.Gallery, q.Image, q.Version.Name, q.Disk.LUN), o)
	return err
}

// listing returns the current version and all versions, as the directory shows them.
func (p *agentProcess) listing() (current string, held []string) {
	versionOf := func(path string) string {
		return strings.TrimSuffix(strings.TrimPrefix(filepath.Base(path), "os-"), ".raw")
	}
	files, _ := filepath.Glob(filepath.Join(p.images(), "os-1.*"))
	for _, file := range files {
		held = append(held, versionOf(file))
	}
	if target, err := os.Readlink(filepath.Join(p.images(), "os-stable.raw")); err == nil {
		current = versionOf(target)
	}
	return current, held
}

// log returns the end of the agent's log.
func (p *agentProcess) log() string {
	text, _ := os.ReadFile(filepath.Join(p.dir, "log"))
	return string(text[max(0, len(text)-agentLogSize):])
}

type agentDownloader struct {
	process *agentProcess
	client  *client.Client
}

func (d agentDownloader) Download(ctx context.Context, q agent.Download) error {
	return d.process.download(ctx, d.client, q)
}
