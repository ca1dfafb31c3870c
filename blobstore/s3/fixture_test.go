package s3

import (
	"context"
	"testing"

	"loggia/blobstore"
)

func open(t *testing.T, o Options) *Store {
	t.Helper()
	s, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func calls(ctx context.Context, s *Store) map[string]error {
	_, getErr := s.Get(ctx, "k", 0, -1)
	_, statErr := s.Stat(ctx, "k")
	return map[string]error{
		"put": s.Put(ctx, "k", []byte("x")), "get": getErr, "stat": statErr, "delete": s.Delete(ctx, "k"),
		"list": s.List(ctx, "", "", func(blobstore.Info) error { return nil }),
		"copy": s.Copy(ctx, "k", "l"),
	}
}
