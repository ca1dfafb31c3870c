package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"loggia/internal/backoff"
	"loggia/testing/harness/ports"
)

// nginxConfig runs one process, whose memory and CPU time can be measured, with the node's certificate.
const nginxConfig = `daemon off; master_process off; pid nginx.pid;
events { worker_connections 16384; }
http {
	access_log off;
	client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp; uwsgi_temp_path temp; scgi_temp_path temp;
	server {
		listen %s ssl http2 backlog=4096;
		ssl_protocols TLSv1.3;
		ssl_certificate a/node/node.crt;
		ssl_certificate_key a/node/node.key;
		location ~ \.qcow2$ { root .; }
	}
}
`

// onNginx repeats a crowd with downloads of the image's file from nginx.
func (r *report) onNginx(ctx context.Context, s *site, c crowd, i *image) error {
	if *nginxPath == "" {
		return nil
	}
	address, err := ports.Address()
	if err := errors.Join(err, os.WriteFile(filepath.Join(s.dir, "nginx.conf"), fmt.Appendf(nil, nginxConfig, address), 0o600)); err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "sh", "-c", `ulimit -n "$(ulimit -Hn)"; exec "$@"`, "-",
		*nginxPath, "-p", s.dir, "-c", "nginx.conf", "-e", "stderr")
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		return err
	}
	defer cmd.Wait()
	defer cmd.Process.Kill()
	for began := time.Now(); ; {
		conn, err := net.Dial("tcp", address)
		if err == nil {
			conn.Close()
			break
		}
		if backoff.Sleep(ctx, 100*time.Millisecond) != nil || time.Since(began) > 30*time.Second {
			return fmt.Errorf("nginx does not listen: %w", err)
		}
	}

	served := *i
	served.url = "https://" + address + "/" + i.gallery + ".qcow2"
	one, err := c.run(ctx, "nginx", cmd.Process.Pid, func(ctx context.Context, _ int) (int64, error) { return s.download(ctx, c, &served) })
	r.add(one)
	return err
}
