//go:build full

package probe

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/lifecycle"

	"loggia/blobstore"
	"loggia/blobstore/s3"
	"loggia/testing/harness/s3servers"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func openBucket(t *testing.T, srv s3servers.Server, bucket string) *s3.Store {
	t.Helper()
	s, err := s3.Open(s3.Options{Endpoint: srv.Endpoint, Bucket: bucket, CAFile: srv.CAFile, Prefix: "loggia",
		Credentials: s3.Credentials{AccessKey: srv.AccessKey, SecretKey: srv.SecretKey}})
	must(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func expectWarnings(t *testing.T, s *s3.Store, want ...string) Abilities {
	t.Helper()
	found, err := Probe(t.Context(), s, Options{})
	if err != nil || len(found.Warnings) != len(want) {
		t.Fatalf("got %q, %v; want %q", found.Warnings, err, want)
	}
	for i := range want {
		if !strings.Contains(found.Warnings[i], want[i]) {
			t.Errorf("got %q, want %q", found.Warnings[i], want[i])
		}
	}
	return found
}

func TestDeployedBuckets(t *testing.T) {
	for _, kind := range s3servers.AllKinds() {
		t.Run(string(kind), func(t *testing.T) {
			srv := s3servers.Start(t, kind)
			bucket := srv.NewBucket(t)
			s := openBucket(t, srv, bucket)
			found := expectWarnings(t, s)
			t.Logf("%+v", found)
			if found.Checksum == blobstore.ChecksumNone || !found.Links {
				t.Error("want an enforced checksum and presigned URLs")
			}
			wantEmpty(t, s)
			switch kind {
			case s3servers.MinIO:
				testDocumentedPolicy(t, srv)
				testRetention(t, srv)
			case s3servers.Garage:
				testServerQuota(t, srv, bucket, found)
			}
		})
	}
}

func testDocumentedPolicy(t *testing.T, srv s3servers.Server) {
	manual, err := os.ReadFile("../../docs/operations/stores.md")
	must(t, err)
	_, policy, _ := strings.Cut(string(manual), "```json\n")
	policy, _, _ = strings.Cut(policy, "```")
	client, err := srv.Client()
	must(t, err)
	role := credentials.STSAssumeRole{Client: client, STSEndpoint: srv.Endpoint, Options: credentials.STSAssumeRoleOptions{
		AccessKey: srv.AccessKey, SecretKey: srv.SecretKey, Location: srv.Region, Policy: policy}}
	keys, err := role.RetrieveWithCredContext(nil)
	must(t, err)
	limited := s3.Credentials{AccessKey: keys.AccessKeyID, SecretKey: keys.SecretAccessKey, SessionToken: keys.SessionToken}

	must(t, srv.MakeBucket(t.Context(), "images"))
	s, other := openBucket(t, srv, "images"), openBucket(t, srv, srv.NewBucket(t))
	must(t, errors.Join(s.SetCredentials(limited), other.SetCredentials(limited)))
	expectWarnings(t, s)
	if _, err := s.Stat(t.Context(), "missing"); !errors.Is(err, blobstore.ErrNotFound) {
		t.Errorf("a missing object: %v", err)
	}
	if _, err := other.Stat(t.Context(), "missing"); !errors.Is(err, blobstore.ErrForbidden) {
		t.Errorf("a bucket outside the policy: %v", err)
	}
}

func testRetention(t *testing.T, srv s3servers.Server) {
	client, err := srv.S3()
	must(t, err)
	must(t, client.MakeBucket(t.Context(), "locked", minio.MakeBucketOptions{ObjectLocking: true}))
	s := openBucket(t, srv, "locked")
	expectWarnings(t, s, "versioning keeps", "object lock is enabled")
	must(t, client.SetBucketLifecycle(t.Context(), "locked", &lifecycle.Configuration{Rules: []lifecycle.Rule{{
		ID: "noncurrent", Status: "Enabled", NoncurrentVersionExpiration: lifecycle.NoncurrentVersionExpiration{NoncurrentDays: 1},
	}}}))
	expectWarnings(t, s, "object lock is enabled")
}

func testServerQuota(t *testing.T, srv s3servers.Server, bucket string, previous Abilities) {
	s := openBucket(t, srv, bucket)
	_, err := srv.GarageCLI(t.Context(), "bucket", "set-quotas", bucket, "--max-size", "1")
	must(t, err)
	if _, err := Probe(t.Context(), s, Options{}); !errors.Is(err, blobstore.ErrFull) {
		t.Errorf("a new store that is full: %v", err)
	}
	if found, err := Probe(t.Context(), s, Options{Previous: &previous}); err != nil || !found.Full || !found.Links {
		t.Errorf("a known store that is full: %+v, %v", found, err)
	}
}
