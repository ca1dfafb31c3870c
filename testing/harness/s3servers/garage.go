package s3servers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

const garageConfig = `metadata_dir = %q
data_dir = %q
db_engine = "lmdb"
replication_factor = 1
rpc_bind_addr = "127.0.0.1:%[3]d"
rpc_public_addr = "127.0.0.1:%[3]d"
rpc_secret = %q

[s3_api]
s3_region = %q
api_bind_addr = %q
`

// startGarage starts a one-node Garage cluster. Garage has no TLS, so a reverse proxy listens on addr.
func (p *Process) startGarage(ctx context.Context, addr, dir string, c certs) error {
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	backend, err := p.runGarage(ctx, dir)
	if err != nil {
		return errors.Join(err, listener.Close())
	}
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: backend})
	proxy.Transport = &http.Transport{DisableCompression: true, DisableKeepAlives: true}
	proxy.ErrorLog = log.New(io.Discard, "", 0) // tests cancel requests and reject the certificate on purpose
	front := &http.Server{Handler: proxy, ErrorLog: proxy.ErrorLog}
	go func() { _ = front.ServeTLS(listener, c.cert, c.key) }()
	go func() {
		<-p.exited
		_ = front.Close()
	}()
	return nil
}

// runGarage starts the process and returns the address of its S3 API.
func (p *Process) runGarage(ctx context.Context, dir string) (string, error) {
	ports, err := freePorts(2)
	if err != nil {
		return "", err
	}
	p.AccessKey, p.SecretKey = "GK"+strings.Repeat("0a", 12), strings.Repeat("1b", 32) // Garage requires this form
	backend := fmt.Sprintf("127.0.0.1:%d", ports[1])
	config := fmt.Sprintf(garageConfig, filepath.Join(dir, "meta"), p.data, ports[0], p.SecretKey, p.Region, backend)
	if err := os.WriteFile(p.garageConfigFile(), []byte(config), 0o600); err != nil {
		return "", err
	}
	return backend, p.run(ctx, exec.Command(p.bin, "--config", p.garageConfigFile(), "server"))
}

func (p *Process) garageConfigFile() string {
	return filepath.Join(filepath.Dir(p.data), "garage.toml")
}

// setUpGarage waits for the node, gives it a storage role and creates the access key.
func (p *Process) setUpGarage(ctx context.Context) error {
	err := p.poll(ctx, 100*time.Millisecond, func(ctx context.Context) error {
		_, err := p.GarageCLI(ctx, "status")
		return err
	})
	if err != nil {
		return err
	}
	node, err := p.GarageCLI(ctx, "node", "id", "--quiet")
	if err != nil {
		return err
	}
	id, _, _ := strings.Cut(node, "@")
	for _, args := range [][]string{
		{"layout", "assign", "--zone", "test", "--capacity", "10G", id},
		{"layout", "apply", "--version", "1"},
		{"key", "import", "--yes", p.AccessKey, p.SecretKey},
	} {
		if _, err := p.GarageCLI(ctx, args...); err != nil {
			return err
		}
	}
	return nil
}

// makeGarageBucket uses the CLI, because administrative commands cannot name a bucket that was created through S3.
func (p *Process) makeGarageBucket(ctx context.Context, name string) error {
	_, createErr := p.GarageCLI(ctx, "bucket", "create", name) // it may exist
	if _, err := p.GarageCLI(ctx, "bucket", "allow", "--read", "--write", "--key", p.AccessKey, name); err != nil {
		return errors.Join(createErr, err)
	}
	return nil
}

// GarageCLI runs an administrative command against a Garage server and returns its output.
func (p *Process) GarageCLI(ctx context.Context, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, p.bin, append([]string{"--config", p.garageConfigFile()}, args...)...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("garage %s: %w: %s", strings.Join(args, " "), err, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}
