//go:build full

package backup

import (
	"bytes"
	"io"
	"slices"
	"testing"
	"time"

	"loggia/node/config"
	"loggia/testing/harness/s3servers"
)

func TestBucket(t *testing.T) {
	server, ctx := s3servers.Start(t, s3servers.VersityGW), t.Context()
	d, _, err := open(config.Backups{S3: &config.S3{Endpoint: server.Endpoint, Bucket: server.NewBucket(t), Prefix: "a/b", Style: "auto",
		Region: server.Region, CAFile: server.CAFile, AccessKey: server.AccessKey, SecretKey: server.SecretKey}}, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for _, size := range []int{7, 20 << 20} { // one request, and several parts
		name, data := file{cluster: "0123abcd", time: time.Now(), index: uint64(size), topology: "00000000"}.name(), bytes.Repeat([]byte("backups"), size/7)
		if err := d.write(ctx, name, func(w io.Writer) error { _, err := w.Write(data); return err }); err != nil {
			t.Fatal(err)
		}
		if names, err := d.list(ctx); err != nil || !slices.Equal(names, []string{name}) {
			t.Fatalf("listed %v, %v", names, err)
		}
		if info, err := d.stat(ctx, name); err != nil || info.Key != name || info.Size != int64(len(data)) {
			t.Fatalf("stat: %+v, %v", info, err)
		}
		body, err := d.read(ctx, name)
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(body)
		if body.Close(); err != nil || !bytes.Equal(got, data) {
			t.Errorf("read %d of %d bytes: %v", len(got), len(data), err)
		}
		if err := d.remove(ctx, name); err != nil {
			t.Fatal(err)
		}
	}
}
