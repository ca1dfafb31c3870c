//go:build full

package probe

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/lifecycle"

	"loggia/blobstore"
	"loggia/blobstore/s3"
	"loggia/testing/harness/s3servers"
)

func TestRealServers(t *testing.T) {
	for _, kind := range s3servers.Kinds() {
		t.Run(string(kind), func(t *testing.T) {
			srv := s3servers.Start(t, kind)
			bucket := srv.NewBucket(t)
			s, err := s3.Open(s3.Options{Endpoint: srv.Endpoint, Bucket: bucket, CAFile: srv.CAFile, Prefix: "here",
				Credentials: s3.Credentials{AccessKey: srv.AccessKey, SecretKey: srv.SecretKey}})
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			a, err := Probe(t.Context(), s, Options{})
			if err != nil {
				t.Fatal(err)
			}
			text, err := json.Marshal(a)
			t.Logf("%s, %v", text, err)
			if !a.ReadAfterWrite || !a.ListAfterWrite || !a.Range || !a.Overwrite || !a.Delete || !a.ConditionalPut || !a.ServerCopy || !a.Links || a.SkewAlarm {
				t.Errorf("found %s", text)
			}
			if a.Checksum != blobstore.ChecksumCRC32C || !slices.Equal(a.Enforced, blobstore.Checksums()) {
				t.Errorf("checksums %v, %v", a.Checksum, a.Enforced)
			}
			wantEmpty(t, s)
			away, err := Probe(t.Context(), s, Options{Now: func() time.Time { return time.Now().Add(-20 * time.Minute) }})
			if !errors.Is(err, ErrUnfit) || !strings.Contains(err.Error(), "clock") || away.SkewMillis < 1_100_000 {
				t.Errorf("20 minutes away: got %v, skew %d ms", err, away.SkewMillis)
			}
			if kind == s3servers.MinIO { // versitygw keeps no lifecycle rules
				testExpiry(t, srv, s, bucket)
			}
		})
	}
}

// A lifecycle rule makes a bucket unfit only if it would delete this store's objects.
func testExpiry(t *testing.T, srv s3servers.Server, s *s3.Store, bucket string) {
	client, err := srv.S3()
	if err != nil {
		t.Fatal(err)
	}
	for prefix, fit := range map[string]bool{"here/": false, "": false, "here/deeper/": false, "elsewhere/": true} {
		rules := lifecycle.NewConfiguration()
		rules.Rules = []lifecycle.Rule{{ID: "tidy", Status: "Enabled", RuleFilter: lifecycle.Filter{Prefix: prefix},
			Expiration: lifecycle.Expiration{Days: 30}}}
		if err := client.SetBucketLifecycle(t.Context(), bucket, rules); err != nil {
			t.Fatal(err)
		}
		_, err := Probe(t.Context(), s, Options{})
		if fit != (err == nil) || !fit && (!errors.Is(err, ErrUnfit) || !strings.Contains(err.Error(), "tidy")) {
			t.Errorf("rule on %q: got %v, want fit %v", prefix, err, fit)
		}
	}
}
