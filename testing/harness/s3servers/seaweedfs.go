package s3servers

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
)

const seaweedIdentities = `{"identities": [{"name": "test", "credentials": [{"accessKey": %q, "secretKey": %q}],
"actions": ["Admin", "Read", "Write", "List", "Tagging"]}]}`

// startSeaweedFS starts master, volume server, filer and S3 gateway in one process.
func (p *Process) startSeaweedFS(ctx context.Context, addr, dir string, c certs) error {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return err
	}
	identities := filepath.Join(dir, "s3.json")
	if err := os.WriteFile(identities, fmt.Appendf(nil, seaweedIdentities, p.AccessKey, p.SecretKey), 0o600); err != nil {
		return err
	}
	args := []string{"-logtostderr", "server", "-dir=" + p.data, "-ip=127.0.0.1", "-ip.bind=127.0.0.1",
		"-master.telemetry=false", "-master.electionTimeout=1s", "-master.volumeSizeLimitMB=1024",
		"-volume.max=1000", "-volume.minFreeSpace=0", "-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock",
		"-s3", "-s3.ip.bind=" + host, "-s3.port=" + port, "-s3.port.iceberg=0", "-s3.config=" + identities,
		"-s3.cert.file=" + c.cert, "-s3.key.file=" + c.key}
	portFlags := []string{"master.port", "master.port.grpc", "volume.port", "volume.port.grpc", "filer.port",
		"filer.port.grpc", "s3.port.grpc"}
	ports, err := freePorts(len(portFlags))
	if err != nil {
		return err
	}
	for i, flag := range portFlags {
		args = append(args, fmt.Sprintf("-%s=%d", flag, ports[i]))
	}
	cmd := exec.Command(p.bin, args...)
	cmd.Dir, cmd.Env = dir, []string{"HOME=" + dir, "WEED_MASTER_VOLUME_GROWTH_COPY_1=1"} // one volume per bucket
	return p.run(ctx, cmd)
}

// awaitWritable waits for a write to succeed: the gateway responds before the volume server has registered.
func (p *Process) awaitWritable(ctx context.Context) error {
	client, err := p.S3()
	if err != nil {
		return err
	}
	return p.poll(ctx, 200*time.Millisecond, func(ctx context.Context) error {
		_ = p.MakeBucket(ctx, "ready") // if the bucket is missing, the write says so
		_, err := client.PutObject(ctx, "ready", "ready", strings.NewReader("x"), 1, minio.PutObjectOptions{})
		return err
	})
}
