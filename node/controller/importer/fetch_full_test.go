//go:build full

package importer

import (
	"bytes"
	"testing"

	"github.com/minio/minio-go/v7"

	"loggia/gallery"
	"loggia/node/config"
	"loggia/testing/harness/s3servers"
)

// An account on a real S3 server is read with its configured credentials, which are not in the URL.
func TestBuckets(t *testing.T) {
	srv := s3servers.Start(t, s3servers.Kinds()[0])
	bucket := srv.NewBucket(t)
	c, err := srv.S3()
	if err != nil {
		t.Fatal(err)
	}
	want := bytes.Repeat([]byte("golden "), 1000)
	if _, err := c.PutObject(t.Context(), bucket, "Images/Debian 13.raw", bytes.NewReader(want), int64(len(want)), minio.PutObjectOptions{}); err != nil {
		t.Fatal(err)
	}
	w := web(t, config.Imports{Accounts: map[string]config.Account{"golden": {URL: "https://golden.example/", S3: &config.S3{Endpoint: srv.Endpoint, Bucket: bucket, Region: srv.Region, CAFile: srv.CAFile,
		AccessKey: srv.AccessKey, SecretKey: srv.SecretKey}}}})
	if got, err := fetch(t, w, gallery.Import{URI: "https://golden.example/Images/Debian%2013.raw?sig=x", Account: "golden"}); err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %d bytes, %v; want %d", len(got), err, len(want))
	}
	_, err = fetch(t, w, gallery.Import{URI: "https://golden.example/none", Account: "golden"})
	if reason, final := reasonOf(err); reason != gallery.ReasonSourceMissing || !final {
		t.Errorf("an object that is not there: %v (%s, %v)", err, reason, final)
	}
}
