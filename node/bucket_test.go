package node

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/uuid"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/cluster/port"
	"loggia/gallery"
	"loggia/internal/httpclient"
	"loggia/node/config"
	"loggia/testing/harness/disks"
	"loggia/testing/harness/fakes3"
	"loggia/testing/harness/scale"
	"loggia/testing/harness/simnet"
	"loggia/transfer/publish"
)

// bucketNode is a cluster of one node with one S3 store and the image g/i. It runs in a synctest bubble.
type bucketNode struct {
	simulatedCluster
	bucket *fakes3.Server
}

func newBucketNode(t *testing.T, flags map[string]string) *bucketNode {
	c := &bucketNode{simulatedCluster: simulatedCluster{t: t, network: simnet.New(1, 0), began: time.Now()}}
	t.Cleanup(func() { <-time.After(2 * time.Minute) }) // idle connections outlive the node
	listener, err := c.network.Host("127.0.0.1").Listen("22000")
	c.must(err)
	c.bucket = fakes3.StartOn(t, listener, "images", fakes3.PrefixPolicy("loggia"))

	flags["data"], flags["region"], flags["bootstrap"] = t.TempDir(), "a", "true"
	flags["listen"], flags["gossip-listen"] = "10.0.0.1:7443", "10.0.0.1:7946"
	options, err := config.Load("", func(string) (string, bool) { return "", false }, flags)
	c.must(err)
	options.Stores = []config.Store{{Name: "main", Kind: "s3", Class: "standard", S3: config.S3{Endpoint: c.bucket.Endpoint,
		Insecure: true, Bucket: c.bucket.Bucket, Prefix: "loggia", AccessKey: fakes3.AccessKey, SecretKey: fakes3.SecretKey}}}
	host := c.network.Host("10.0.0.1")
	gossip, err := host.Gossip(7946)
	c.must(err)
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) { return host.Dial(ctx, addr) }
	listen := func(context.Context, string) (net.Listener, error) { return host.Listen("7443") }
	world := World{Gossip: gossip, Network: port.Network{Dial: host.Dial, Listen: listen},
		Count: func() time.Duration { return time.Since(c.began) }}
	n, err := StartIn(httpclient.WithNetwork(t.Context(), dial), world, options, "test", slog.New(slog.DiscardHandler))
	c.must(err)
	t.Cleanup(func() { _ = n.Stop() })
	<-time.After(15 * time.Second)

	token, err := os.ReadFile(n.Dir().TokenFile())
	c.must(err)
	c.client, err = client.New(client.Options{Token: strings.TrimSpace(string(token)), CACert: n.Dir().CAFile(),
		Addresses: []string{"https://10.0.0.1:7443"}, Dial: dial})
	c.must(err)
	t.Cleanup(func() { c.client.Close() })
	_, err = c.client.PutGallery(t.Context(), v1.Gallery{Name: "g"}, client.Precondition{})
	c.must(err)
	_, err = c.client.PutImage(t.Context(), v1.Image{Gallery: "g", Name: "i", OSType: "Linux", OSState: "Generalized",
		HyperVGeneration: "V2", Architecture: "x64", Publisher: "p", Offer: "o", SKU: "s"}, client.Precondition{})
	c.must(err)
	return c
}

type denseDisk struct{ *bytes.Reader }

func (d denseDisk) NextData(offset int64) (start, end int64, _ error) { return offset, d.Size(), nil }

func (c *bucketNode) publish(version string, content []byte, bases ...string) {
	c.t.Helper()
	request := func(context.Context, bool) (v1.UploadRequest, error) {
		return v1.UploadRequest{ID: uuid.NewString(), Size: int64(len(content)), Base: bases}, nil
	}
	options := publish.Options{Workers: 1, TempDir: c.t.TempDir()}
	upload, _, err := c.client.PublishDisk(c.t.Context(), request, denseDisk{bytes.NewReader(content)}, options, nil)
	c.must(err)
	v := v1.Version{Gallery: "g", Image: "i", Name: version, Disks: []v1.Disk{{LUN: gallery.LUNOS, Disk: upload.Disk}}}
	_, err = c.client.PutVersion(c.t.Context(), v, client.Precondition{})
	c.must(err)
}

func (c *bucketNode) randomBytes(size int) []byte {
	content := make([]byte, size)
	_, err := io.ReadFull(disks.Stream(1), content)
	c.must(err)
	return content
}

func TestQuotaAdmitsARebuildThatFits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, tolerated = 2 << 20, 2 << 20 * 102 / 100
		c := newBucketNode(t, map[string]string{})
		content := c.randomBytes(size)
		c.publish("1.0.0", content)
		_, err := c.client.PutQuota(t.Context(), v1.Quota{Name: string(gallery.QuotaStoredBytes), Limit: 2 * tolerated})
		c.must(err)
		for at := 0; at < size; at += 128 << 10 {
			content[at]++
		}
		c.publish("1.0.1", content, "g/i/1.0.0")

		status, err := c.client.VersionStatus(t.Context(), "g", "i", "1.0.1")
		c.must(err)
		if r := status.Regions[0].Replicas[0]; r.Compressed < size || r.Compressed > tolerated || r.Total < size*11/10 {
			t.Errorf("the disk counts as %d bytes, and its frames have %d", r.Compressed, r.Total)
		}
	})
}

// documentedIdleDay returns the rows of the manual's table of an idle day's requests, summed by operation.
func documentedIdleDay(t *testing.T) map[fakes3.Operation]int {
	page, err := os.ReadFile("../docs/operations/usage-and-cost.md")
	if err != nil {
		t.Fatal(err)
	}
	number := func(text string) int {
		n, _ := strconv.Atoi(strings.ReplaceAll(text, ",", ""))
		return n
	}
	operations := map[string]fakes3.Operation{"GET": fakes3.GetObject, "HEAD": fakes3.HeadObject,
		"GET of a setting": fakes3.GetSetting, "Listing": fakes3.ListObjects}
	day := map[fakes3.Operation]int{}
	for _, row := range regexp.MustCompile(`(?m)^\|[^|]+\| ([^|]+) \| Every [^|]+ \| ([\d,]+) \|$`).FindAllStringSubmatch(string(page), -1) {
		day[operations[row[1]]] += number(row[2])
	}
	total := regexp.MustCompile(`\| An idle day \| ([\d,]+) \| 0 \| ([\d,]+) \| 0 \|`).FindStringSubmatch(string(page))
	reads := day[fakes3.GetObject] + day[fakes3.HeadObject] + day[fakes3.GetSetting]
	if total == nil || number(total[1]) != reads || number(total[2]) != day[fakes3.ListObjects] {
		t.Errorf("the manual's total %q is not the sum of its rows, %v", total, day)
	}
	return day
}

func TestIdleNodeMakesTheDocumentedRequests(t *testing.T) {
	want := documentedIdleDay(t)
	synctest.Test(t, func(t *testing.T) {
		hours := scale.Of(1, 4)
		c := newBucketNode(t, map[string]string{"checks-period": "0"}) // the manual lists scrubs separately
		c.publish("1.0.0", c.randomBytes(64<<10))
		<-time.After(65 * time.Minute) // the first listing after a change also reads the catalog's head
		c.bucket.TakeRequests()
		<-time.After(time.Duration(hours) * time.Hour)
		got := map[fakes3.Operation]int{}
		for _, operation := range c.bucket.TakeRequests() {
			got[operation] += 24 / hours
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("requests in a day (-manual +counted):\n%s", diff)
		}
	})
}
