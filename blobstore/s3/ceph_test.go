//go:build full && clients

package s3

import (
	"fmt"
	"os"
	"sync/atomic"
	"testing"

	"loggia/blobstore"
	"loggia/blobstore/storetest"
)

// TestCeph runs the store contract on the bucket "contract" of the RGW that testing/services/ceph.sh has started.
func TestCeph(t *testing.T) {
	endpoint := os.Getenv("RGW_ENDPOINT")
	if endpoint == "" {
		t.Fatal("RGW_ENDPOINT is not set; run make test-ceph")
	}
	var stores atomic.Int64
	storetest.Run(t, func(t *testing.T) blobstore.Store {
		return open(t, Options{Endpoint: endpoint, Bucket: "contract", Prefix: fmt.Sprint(stores.Add(1)), CAFile: os.Getenv("RGW_CA_FILE"),
			Credentials: Credentials{AccessKey: os.Getenv("RGW_ACCESS_KEY"), SecretKey: os.Getenv("RGW_SECRET_KEY")}})
	})
}
