//go:build full

package destination

import (
	"encoding/json"
	"testing"
	"time"

	"loggia/blobstore"
	"loggia/blobstore/s3"
	"loggia/gallery"
	"loggia/node/config"
	"loggia/testing/harness/s3servers"
)

func TestS3(t *testing.T) {
	server := s3servers.Start(t, "versitygw")
	to := config.ActivityDestination{S3: &config.S3{Endpoint: server.Endpoint, Bucket: server.NewBucket(t), Prefix: "audit",
		Region: server.Region, CAFile: server.CAFile, AccessKey: server.AccessKey, SecretKey: server.SecretKey}}
	sent := gallery.Event{Sequence: 7, Time: time.Date(2030, 1, 2, 0, 0, 0, 0, time.UTC), Caller: "alice"}
	for range 2 { // a repeated delivery writes the same object
		if err := Send(t.Context(), to, "", []gallery.Event{sent}); err != nil {
			t.Fatal(err)
		}
	}
	bucket, err := s3.Open(to.S3.Options())
	if err != nil {
		t.Fatal(err)
	}
	defer bucket.Close()
	var got gallery.Event
	objects := 0
	err = bucket.List(t.Context(), "2030/01/02/", "", func(info blobstore.Info) error {
		objects++
		r, err := bucket.Get(t.Context(), info.Key, 0, -1)
		if err != nil {
			return err
		}
		defer r.Close()
		return json.NewDecoder(r).Decode(&got)
	})
	if err != nil || objects != 1 || got != sent {
		t.Errorf("%d objects, %+v, %v", objects, got, err)
	}
}
