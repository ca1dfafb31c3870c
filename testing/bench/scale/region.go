package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"loggia/api/client"
	"loggia/internal/digest"
	"loggia/testing/harness/disks"
	"loggia/testing/harness/ports"
	"loggia/testing/harness/s3servers"
)

// region is one node with 8 stores in 3 zones. Each store is a bucket behind its own proxy.
type region struct {
	options
	dir       string
	stores    [8]*proxy
	node      *exec.Cmd
	access    client.Options
	published uint64
}

func (r *region) path(name string) string { return filepath.Join(r.dir, name) }

func (r *region) configure(ctx context.Context, s3 *s3servers.Process) (err error) {
	var addresses [2]string
	for i := range addresses {
		if addresses[i], err = ports.Address(); err != nil {
			return err
		}
	}
	r.access = client.Options{Addresses: []string{"https://" + addresses[0]}, CACert: r.path("node/ca.crt")}
	config := fmt.Sprintf("data: %s\nregion: a\nlisten: %s\ngossip: {listen: '%s'}\ncluster: {bootstrap: true}\n"+
		"log: {level: error}\nchecks: {period: 0s}\nstores:\n", r.path("node"), addresses[0], addresses[1])
	for i := range r.stores {
		name := fmt.Sprint("store", i)
		if err := s3.MakeBucket(ctx, name); err != nil {
			return err
		}
		if r.stores[i], err = startProxy(ctx, strings.TrimPrefix(s3.Endpoint, "https://")); err != nil {
			return err
		}
		config += fmt.Sprintf("- {name: %s, kind: s3, zone: '%d', s3: {endpoint: 'https://%s', bucket: %[1]s, style: path, "+
			"region: %[4]s, ca_file: %s, access_key: %s, secret_key: %s}}\n",
			name, i%3+1, r.stores[i].Addr(), s3.Region, s3.CAFile, s3.AccessKey, s3.SecretKey)
	}
	return os.WriteFile(r.path("loggia.yaml"), []byte(config), 0o600)
}

// restart starts a new node process and waits until it serves all stores.
func (r *region) restart(ctx context.Context, flags ...string) error {
	r.stop()
	r.limit(rate.Inf)
	node := exec.CommandContext(ctx, r.loggia, append([]string{"server", "--config", r.path("loggia.yaml")}, flags...)...)
	node.Stderr = os.Stderr
	if err := node.Start(); err != nil {
		return err
	}
	r.node = node
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
		if err := r.ready(); err == nil || time.Now().After(deadline) || ctx.Err() != nil {
			return err
		}
	}
}

func (r *region) ready() error {
	token, tokenErr := os.ReadFile(r.path("node/admin.token"))
	ca, caErr := os.ReadFile(r.access.CACert)
	if err := errors.Join(tokenErr, caErr); err != nil {
		return err
	}
	r.access.Token = strings.TrimSpace(string(token))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	web := http.Client{Timeout: time.Minute,
		Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}}
	resp, err := web.Get(r.access.Addresses[0] + "/readyz")
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("the node is not ready: %s", resp.Status)
	}
	return nil
}

func (r *region) stop() {
	if r.node != nil {
		_ = r.node.Process.Signal(os.Interrupt)
		_ = r.node.Wait()
	}
}

func (r *region) cli(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, r.loggia, args...)
	cmd.Env = []string{"HOME=" + r.dir, "LOGGIA_ADDRESS=" + r.access.Addresses[0], "LOGGIA_TOKEN=" + r.access.Token,
		"LOGGIA_CACERT=" + r.access.CACert}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// limit sets the bandwidth of every store and clears its counter and faults.
func (r *region) limit(bytesPerSecond rate.Limit) {
	for _, p := range r.stores {
		p.limiter.SetLimit(bytesPerSecond)
		p.sent.Store(0)
		p.killed.Store(false)
		p.frozen.Store(false)
	}
}

func (r *region) sent() (bytes int64) {
	for _, p := range r.stores {
		bytes += p.sent.Load()
	}
	return bytes
}

type version struct {
	name string
	root digest.Digest
}

// publish creates a version of incompressible data. replicas is COUNT[=CLASS].
func (r *region) publish(ctx context.Context, replicas string) (version, error) {
	r.limit(rate.Inf)
	r.published++
	v := version{name: fmt.Sprint("1.0.", r.published)}
	if err := disks.Random(r.path(v.name), r.size, r.published); err != nil {
		return v, err
	}
	if out, err := r.cli(ctx, "publish", r.path(v.name), "g/i/"+v.name, "--regions", "a="+replicas); err != nil {
		return v, fmt.Errorf("publish: %w: %s", err, out)
	}
	c, err := client.New(r.access)
	if err != nil {
		return v, err
	}
	defer c.Close()
	stored, err := c.Version(ctx, "g", "i", v.name, "")
	if err == nil {
		v.root, err = digest.Parse(stored.Disks[0].Root)
	}
	return v, err
}
