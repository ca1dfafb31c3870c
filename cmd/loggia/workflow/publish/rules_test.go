package publish_test

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"

	"loggia/agent/localimage"
	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/dev"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/gallery"
	"loggia/transfer/buffer"
	"loggia/transfer/image"
	transfer "loggia/transfer/publish"
)

func TestRefusedPublishKeepsNothing(t *testing.T) {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	const size = 4 << 20
	content, path := make([]byte, size), filepath.Join(t.TempDir(), "disk")
	rand.NewChaCha8([32]byte{}).Read(content)
	must(os.WriteFile(path, content, 0o600))
	disks, err := localimage.Open(ctx, path, image.Options{AsIs: true})
	must(err)
	defer disks[0].Close()
	request := publish.Request{Sources: []publish.Source{{LUN: gallery.LUNOS, Path: path, Disk: disks[0]}},
		Version: v1.Version{Gallery: "g", Image: "i", Name: "1.0.0", TargetRegions: []v1.TargetRegion{{Name: "west", ReplicaCount: 2}}}}

	options := dev.Options{Regions: "west,east", Zones: 1, Log: io.Discard, LogLevel: "error", GCPeriod: time.Hour}
	must(dev.Run(ctx, options, func(cluster dev.Cluster) error {
		defer stop()
		cl, err := cluster.Client()
		must(err)
		defer cl.Close()
		p := publish.Publisher{Client: cl, Track: func(_, _ string) publish.Tracker { return sentBytes{new(int64)} }}
		// Refused at the start, while the data arrives, and for its second replica; then accepted.
		for _, limit := range []int64{0, size / 2, size * 3 / 2, size * 3} {
			_, err := cl.PutQuota(ctx, v1.Quota{Name: string(gallery.QuotaStoredBytes), Limit: limit})
			must(err)
			_, refusal := p.Publish(ctx, request)
			usage, err := cl.Usage(ctx, "west")
			must(err)
			stored := usage.Value[slices.IndexFunc(usage.Value, func(u v1.Usage) bool { return u.Name == "StoredBytes" })]
			if fits := limit > 2*size; fits && (refusal != nil || stored.Current < 2*size) ||
				!fits && (!errors.Is(refusal, gallery.ErrQuota) || stored.Current != 0) || stored.Limit != limit {
				t.Errorf("limit %d: %v, with usage %+v", limit, refusal, stored)
			}
		}

		// An upload that was left open in another region does not block the publish, and is freed.
		east, err := client.New(client.Options{Addresses: cluster.URLs[1:], Token: cluster.Token, CACert: cluster.CAFile})
		must(err)
		defer east.Close()
		ids := map[bool]string{false: uuid.NewString(), true: uuid.NewString()}
		_, err = east.OpenUpload(ctx, v1.UploadRequest{ID: ids[false], Size: size})
		must(err)
		_, err = cl.PutQuota(ctx, v1.Quota{Name: string(gallery.QuotaStoredBytes), Limit: 10 * size})
		must(err)
		done, _, err := cl.PublishDisk(ctx, func(_ context.Context, fresh bool) (v1.UploadRequest, error) {
			return v1.UploadRequest{ID: ids[fresh], Size: size}, nil
		}, disks[0], transfer.Options{Pool: buffer.New(0)}, func(string) {})
		must(err)
		left, err := cl.Upload(ctx, ids[false])
		if err != nil || left.State != "Abandoned" || done.Region != "west" {
			t.Errorf("uploaded %+v and left %+v: %v", done, left, err)
		}
		return nil
	}))
}
