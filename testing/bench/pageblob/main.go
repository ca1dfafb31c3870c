// Command pageblob measures a node's peak memory while a managed disk is uploaded as a page blob and stored.
package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"loggia/api/client"
	"loggia/diskformat"
	"loggia/testing/harness/clusterlab"
)

const (
	region      = "west"
	requestSize = 4 << 20
	memoryLimit = 256 << 20
)

func main() { clusterlab.Main("pageblob", run) }

func run(ctx context.Context) error {
	loggia := flag.String("loggia", "bin/loggia", "the binary")
	gib := flag.Int64("gib", 4, "size of the disk, which is filled with random data")
	parallel := flag.Int("parallel", 32, "concurrent requests")
	flag.Parse()
	dir, err := os.MkdirTemp("", "loggia-pageblob")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	cluster, err := clusterlab.New(ctx, clusterlab.Options{Loggia: *loggia, Dir: dir, Regions: []string{region}})
	if err != nil {
		return err
	}
	defer cluster.Close()
	if err := upload(ctx, cluster, *gib<<30, *parallel); err != nil {
		return err
	}
	stored, err := cluster.Usage(ctx, region)
	if err != nil {
		return err
	}
	peak, err := cluster.Node(region).PeakRSS()
	fmt.Printf("%d GiB in %d concurrent requests: %d MiB stored, peak memory %d MiB\n", *gib, *parallel, stored.Bytes>>20, peak>>20)
	if peak > memoryLimit {
		return fmt.Errorf("the node exceeded %d MiB", memoryLimit>>20)
	}
	return err
}

func upload(ctx context.Context, cluster *clusterlab.Cluster, size int64, parallel int) error {
	cl, err := client.New(client.Options{Addresses: []string{cluster.Address(region)}, Token: cluster.Token(), CACert: cluster.CACert()})
	if err != nil {
		return err
	}
	defer cl.Close()
	sub, err := cl.SubscriptionID(ctx)
	type object = map[string]any
	var grant struct{ AccessSAS string }
	call := func(method, path string, body object) { // does nothing after an error
		var started client.ARMResponse
		if err == nil {
			path = sub.Scope() + "/resourceGroups/bench" + path
			started, err = cl.ARM(ctx, client.ARMRequest{Method: method, Path: path, APIVersion: "2024-03-02", Body: body}, &grant)
		}
		if err == nil {
			err = cl.WaitARM(ctx, started)
		}
	}
	const disk = "/providers/Microsoft.Compute/disks/upload"
	call("PUT", "", object{"location": region})
	call("PUT", disk, object{"location": region,
		"properties": object{"creationData": object{"createOption": "Upload", "uploadSizeBytes": size + diskformat.SectorSize}}})
	call("POST", disk+"/beginGetAccess", object{"access": "Write", "durationInSeconds": 86400})
	if err == nil {
		err = putPages(ctx, &http.Client{Transport: cluster.HTTP(region).Transport}, grant.AccessSAS, size, parallel)
	}
	call("POST", disk+"/endGetAccess", nil)
	return err
}

// noise returns different random bytes for each offset that a read starts at.
type noise struct{}

func (noise) ReadAt(p []byte, offset int64) (int, error) {
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], uint64(offset))
	return rand.NewChaCha8(seed).Read(p)
}

func putPages(ctx context.Context, web *http.Client, url string, size int64, parallel int) error {
	vhd, err := diskformat.NewFixedVHD(noise{}, size, [16]byte{1}, time.Now())
	if err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallel)
	for offset := int64(0); offset < vhd.Size() && ctx.Err() == nil; offset += requestSize {
		g.Go(func() error {
			pages := make([]byte, min(requestSize, vhd.Size()-offset))
			if _, err := vhd.ReadAt(pages, offset); err != nil {
				return err
			}
			r, err := http.NewRequestWithContext(ctx, "PUT", url+"?comp=page", bytes.NewReader(pages))
			if err != nil {
				return err
			}
			r.Header.Set("X-Ms-Page-Write", "update")
			r.Header.Set("X-Ms-Range", fmt.Sprintf("bytes=%d-%d", offset, offset+int64(len(pages))-1))
			resp, err := web.Do(r)
			if err != nil {
				return err
			}
			defer resp.Body.Close()
			if body, _ := io.ReadAll(resp.Body); resp.StatusCode != http.StatusCreated {
				return fmt.Errorf("write pages at %d: %s: %s", offset, resp.Status, body)
			}
			return nil
		})
	}
	return g.Wait()
}
