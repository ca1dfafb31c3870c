package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"loggia/internal/backoff"
)

// download is one way to fetch the image with curl.
type download struct {
	name, url, ca string
	zstd          bool
}

type timing struct {
	bytes            int64 // on the wire
	firstByte, total float64
}

// run discards the body. With decode, the time includes its decompression.
func (d download) run(ctx context.Context, decode bool) (t timing, err error) {
	args := []string{"-fsS", "--noproxy", "*", "--cacert", d.ca, "-o", os.DevNull,
		"-w", "%{size_download} %{time_starttransfer} %{time_total}", d.url}
	if d.zstd {
		args = append(args, "-H", "Accept-Encoding: zstd")
	}
	if d.zstd && decode {
		args = append(args, "--compressed")
	}
	out, err := output(exec.CommandContext(ctx, "curl", args...))
	if err == nil {
		_, err = fmt.Sscan(string(out), &t.bytes, &t.firstByte, &t.total)
	}
	return t, err
}

func output(cmd *exec.Cmd) ([]byte, error) {
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %s", cmd, err, stderr.Bytes())
	}
	return out, nil
}

// registry is a docker-registry with TLS on loopback.
type registry struct {
	dir, address, cert string
	cmd                *exec.Cmd
}

func startRegistry(ctx context.Context, dir string) (*registry, error) {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, err
	}
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	r := &registry{dir: dir, address: free.Addr().String(), cert: filepath.Join(dir, "cert.pem")}
	free.Close()
	key, config := filepath.Join(dir, "key.pem"), filepath.Join(dir, "config.yml")
	if _, err := output(exec.CommandContext(ctx, "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
		"-nodes", "-subj", "/CN=registry", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", r.cert)); err != nil {
		return nil, err
	}
	if err := os.WriteFile(config, fmt.Appendf(nil, "version: 0.1\nstorage: {filesystem: {rootdirectory: %q}}\n"+
		"http: {addr: %q, tls: {certificate: %q, key: %q}}\n", filepath.Join(dir, "data"), r.address, r.cert, key), 0o600); err != nil {
		return nil, err
	}
	r.cmd = exec.CommandContext(ctx, filepath.Join(*clients, "docker-registry"), "serve", config)
	if err := r.cmd.Start(); err != nil {
		return nil, err
	}
	for range 100 {
		if _, err = (download{url: "https://" + r.address + "/v2/", ca: r.cert}).run(ctx, false); err == nil {
			return r, nil
		}
		_ = backoff.Sleep(ctx, 100*time.Millisecond) // the next attempt reports a cancellation
	}
	r.stop()
	return nil, err
}

func (r *registry) stop() {
	_ = r.cmd.Process.Kill() // it may have ended
	_ = r.cmd.Wait()
}

// copyFrom copies a containerDisk unchanged into the repository debian, and returns the digest of its layer.
func (r *registry) copyFrom(ctx context.Context, source, sourceCA string) (string, error) {
	var trusted []byte
	for _, file := range []string{sourceCA, r.cert} {
		pem, err := os.ReadFile(file)
		if err != nil {
			return "", err
		}
		trusted = slices.Concat(trusted, pem)
	}
	both, target := filepath.Join(r.dir, "trusted.pem"), r.address+"/debian:1"
	if err := os.WriteFile(both, trusted, 0o600); err != nil {
		return "", err
	}
	crane := func(args ...string) ([]byte, error) {
		cmd := exec.CommandContext(ctx, filepath.Join(*clients, "crane"), args...)
		cmd.Env = []string{"SSL_CERT_FILE=" + both, "HOME=" + r.dir}
		return output(cmd)
	}
	if _, err := crane("copy", "--platform", "linux/amd64", source, target); err != nil {
		return "", err
	}
	text, err := crane("manifest", target)
	if err != nil {
		return "", err
	}
	var manifest struct{ Layers []struct{ Digest string } }
	if err := json.Unmarshal(text, &manifest); err != nil || len(manifest.Layers) != 1 {
		return "", fmt.Errorf("not a manifest with one layer: %s", text)
	}
	return manifest.Layers[0].Digest, nil
}
