//go:build full

package collect_test

import (
	"testing"

	"loggia/blobstore"
	"loggia/blobstore/s3"
	"loggia/testing/harness/s3servers"
)

// TestRealServers runs the scenarios against real S3 servers, which paginate and order listings in their own ways and may
// see a delete twice.
func TestRealServers(t *testing.T) {
	for _, kind := range s3servers.Kinds() {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			srv := s3servers.Start(t, kind)
			for name, scenario := range map[string]func(*testing.T, func() blobstore.Store){
				"deletes unreferenced data":   func(t *testing.T, s func() blobstore.Store) { deletesUnreferencedData(t, s()) },
				"a compacted disk is usable":  func(t *testing.T, s func() blobstore.Store) { compactedServes(t, s()) },
				"completed after the mark":    func(t *testing.T, s func() blobstore.Store) { completedAfterTheMark(t, s(), true) },
				"more than a page of garbage": func(t *testing.T, s func() blobstore.Store) { pages(t, s()) },
				"a crash in between":          crashes,
			} {
				t.Run(name, func(t *testing.T) { scenario(t, func() blobstore.Store { return openServer(t, srv) }) })
			}
		})
	}
}

// openServer opens a new bucket.
func openServer(t *testing.T, srv s3servers.Server) blobstore.Store {
	t.Helper()
	s, err := s3.Open(s3.Options{Endpoint: srv.Endpoint, Bucket: srv.NewBucket(t), Region: srv.Region, CAFile: srv.CAFile,
		Credentials: s3.Credentials{AccessKey: srv.AccessKey, SecretKey: srv.SecretKey}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() }) // only closes idle connections
	return s
}
