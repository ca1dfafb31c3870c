package backup

import (
	"io"
	"slices"
	"testing"
	"time"

	"loggia/node/config"
	"loggia/testing/harness/fakes3"
)

func TestStrictBucket(t *testing.T) {
	server, ctx := fakes3.Start(t, "VM_backups"), t.Context()
	d, _, err := open(config.Backups{S3: &config.S3{Endpoint: server.Endpoint, Bucket: server.Bucket, CAFile: server.CAFile,
		AccessKey: fakes3.AccessKey, SecretKey: fakes3.SecretKey, SSEKMSKeyID: "alias/backups"}}, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	failOnce := func() {
		server.SetRules(fakes3.Every(100, fakes3.ServerError), fakes3.ObjectLock, fakes3.Encryption("aws:kms", "alias/backups"))
	}
	name := file{cluster: "0123abcd", time: time.Now(), index: 1, topology: "00000000"}.name()
	failOnce()
	if err := d.write(ctx, name, func(w io.Writer) error { _, err := io.WriteString(w, "state"); return err }); err != nil {
		t.Fatal(err)
	}
	failOnce()
	if names, err := d.list(ctx); err != nil || !slices.Equal(names, []string{name}) {
		t.Errorf("list: %v, %v", names, err)
	}
	failOnce()
	if info, err := d.stat(ctx, name); err != nil || info.Size != 5 {
		t.Errorf("stat: %+v, %v", info, err)
	}
	failOnce()
	body, err := d.read(ctx, name)
	if err != nil {
		t.Fatal(err)
	}
	body.Close()
	failOnce()
	if err := d.remove(ctx, name); err != nil {
		t.Error(err)
	}
}
