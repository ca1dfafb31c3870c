//go:build full

package linearizability

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"

	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/testing/harness/clusterlab"
)

// workload runs clients and records their operations. Each client sits in its node's network namespace, so it still reaches
// a partitioned node.
type workload struct {
	cluster *clusterlab.Cluster
	keys    []string
	began   time.Time

	mu      sync.Mutex
	history []operation
}

// clientsPerNode counts two writers and one client that only reads, which keeps asking a deposed leader while writes block.
const clientsPerNode = 3

func regionOf(client int) string { return regions[client/clientsPerNode] }

func (w *workload) now() int64 { return int64(time.Since(w.began)) }

func (w *workload) runClient(ctx context.Context, client int, random *rand.Rand) {
	conn := w.cluster.HTTP(regionOf(client))
	defer conn.CloseIdleConnections()
	last := map[string]v1.Gallery{}
	for n := 0; backoff.Sleep(ctx, time.Duration(random.IntN(60))*time.Millisecond) == nil; n++ {
		op := operation{client: client, key: w.keys[random.IntN(len(w.keys))], verb: read}
		known, ok := last[op.key]
		if ok && client%clientsPerNode != 0 {
			op.verb = []verb{read, read, write, swap, swap}[random.IntN(5)]
			op.value, op.expect = fmt.Sprintf("%d-%d", client, n), known.Description
		}
		op.start = w.now()
		got, result := w.send(ctx, conn, op, known.ETag)
		op.end, op.outcome = w.now(), result
		if result == succeeded && op.verb == read {
			op.value, last[op.key] = got.Description, got
		} else if result == succeeded {
			last[op.key] = v1.Gallery{Description: op.value, ETag: got.ETag}
		}
		w.mu.Lock()
		w.history = append(w.history, op)
		w.mu.Unlock()
	}
}

// send makes one request, without retries.
func (w *workload) send(ctx context.Context, conn *http.Client, op operation, etag string) (got v1.Gallery, _ outcome) {
	method, url := http.MethodGet, w.cluster.Address(regionOf(op.client))+"/v1/galleries/"+op.key
	var body []byte
	if op.verb == read {
		url += "?consistency=strong"
	} else {
		method, body = http.MethodPut, fmt.Appendf(nil, `{"location":%q,"description":%q}`, regions[0], op.value)
	}
	req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return got, refused
	}
	req.Header.Set("Authorization", "Bearer "+w.cluster.Token())
	if op.verb == swap {
		req.Header.Set("If-Match", `"`+etag+`"`)
	}
	resp, err := conn.Do(req)
	if err != nil {
		return got, unknown
	}
	defer resp.Body.Close()
	var decoded struct {
		v1.Gallery
		v1.ErrorBody
	}
	switch err := json.NewDecoder(resp.Body).Decode(&decoded); {
	case err != nil:
		return got, unknown
	case resp.StatusCode/100 == 2:
		return decoded.Gallery, succeeded
	case resp.StatusCode == http.StatusNotFound && op.verb == read:
		return v1.Gallery{Description: "not found"}, succeeded // never written, so the check fails
	case resp.StatusCode == http.StatusPreconditionFailed && op.verb == swap:
		return got, mismatch
	case resp.StatusCode/100 == 4 || decoded.Error.Code == string(gallery.ErrNoLeader):
		return got, refused
	}
	return got, unknown
}

// awaitProgress waits until each of the regions has served new reads and writes.
func (w *workload) awaitProgress(ctx context.Context, in []string) error {
	const each = 5
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	since := w.now()
	for {
		reads, writes := map[string]int{}, map[string]int{}
		w.mu.Lock()
		for _, op := range w.history {
			switch {
			case op.start < since || op.outcome != succeeded:
			case op.verb == read:
				reads[regionOf(op.client)]++
			default:
				writes[regionOf(op.client)]++
			}
		}
		w.mu.Unlock()
		if !slices.ContainsFunc(in, func(region string) bool { return min(reads[region], writes[region]) < each }) {
			return nil
		}
		if backoff.Sleep(ctx, 100*time.Millisecond) != nil {
			return fmt.Errorf("no progress in all of %v: reads %v, writes %v", in, reads, writes)
		}
	}
}
