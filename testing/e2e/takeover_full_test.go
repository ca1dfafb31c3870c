//go:build full

package e2e

import (
	"fmt"
	"testing"

	"loggia/testing/harness/s3servers"
)

func TestTakeoverInThreeRegions(t *testing.T) {
	t.Parallel()
	server, regions := s3servers.Start(t, s3servers.MinIO), []string{"a", "b", "c"}
	stores := map[string]string{}
	for _, region := range regions {
		stores[region] = fmt.Sprintf("- {name: main, kind: s3, s3: {endpoint: '%s', bucket: %s, ca_file: %s, access_key: %s, secret_key: %s}}",
			server.Endpoint, server.NewBucket(t), server.CAFile, server.AccessKey, server.SecretKey)
	}
	followRestoreRunbook(t, regions, stores)
}
