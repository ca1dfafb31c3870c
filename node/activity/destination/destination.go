// Package destination writes activity events to files, S3 buckets, CloudEvents webhooks and chats.
package destination

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"loggia/blobstore/compose"
	"loggia/blobstore/retry"
	"loggia/blobstore/s3"
	"loggia/gallery"
	"loggia/internal/atomicfile"
	"loggia/internal/digest"
	"loggia/node/config"
)

// Send returns once the destination has stored the events. It opens files and credentials on each call, so both can be
// rotated while the node runs.
func Send(ctx context.Context, to config.ActivityDestination, cluster gallery.ClusterID, events []gallery.Event) error {
	if to.Webhook != nil {
		return post(ctx, to.Webhook, cluster, events)
	}
	var lines bytes.Buffer
	for i := range events {
		if err := json.NewEncoder(&lines).Encode(&events[i]); err != nil {
			return err
		}
	}
	if to.S3 == nil {
		return appendLines(to.File, lines.Bytes())
	}
	bucket, err := s3.Open(to.S3.Options())
	if err != nil {
		return err
	}
	defer bucket.Close()
	// With the digest in the key, an object is never overwritten with other content.
	key := fmt.Sprintf("%s/%016d-%s.jsonl", events[0].Time.Format("2006/01/02"), events[0].Sequence, digest.Of(lines.Bytes()).Short())
	return compose.Direct(bucket, retry.Default().Brief()).Put(ctx, key, lines.Bytes())
}

var appending sync.Mutex // several settings can share a file

func appendLines(path string, lines []byte) error {
	appending.Lock()
	defer appending.Unlock()
	f, err := os.OpenFile(path, os.O_RDWR|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	if endsMidLine(f) {
		lines = append([]byte{'\n'}, lines...)
	}
	_, err = f.Write(lines)
	return errors.Join(err, f.Sync(), f.Close(), atomicfile.SyncDir(filepath.Dir(path)))
}

// endsMidLine detects what a crash or a full disk leaves behind.
func endsMidLine(f *os.File) bool {
	info, err := f.Stat()
	if err != nil || info.Size() == 0 {
		return false
	}
	var last [1]byte
	_, err = f.ReadAt(last[:], info.Size()-1)
	return err != nil || last[0] != '\n'
}
