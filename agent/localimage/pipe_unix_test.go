//go:build unix

package localimage

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"loggia/diskformat"
	"loggia/transfer/image"
)

func TestPipeHasNoCacheKey(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	must(t, syscall.Mkfifo(pipe, 0o600))
	go os.WriteFile(pipe, content, 0o600) // openOne checks what arrives
	if d := openOne(t, pipe, image.Options{}); d.CacheKey() != (diskformat.Stamp{}) || KnownChunks(d.CacheKey()) != nil {
		t.Errorf("a pipe has the key %+v", d.CacheKey())
	}
}

func TestPipeWithoutAWriterCanBeInterrupted(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	must(t, syscall.Mkfifo(pipe, 0o600))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Open(ctx, pipe, image.Options{}); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}
