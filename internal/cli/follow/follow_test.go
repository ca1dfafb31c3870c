package follow

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"loggia/api/v1"
	"loggia/gallery"
)

// script serves one version name per check ("" for an outage), and then cancels the run.
type script struct {
	file   string
	latest []string
	pulled []string
	cancel context.CancelFunc
}

func (s *script) Latest(context.Context) (v v1.Version, d v1.Disk, err error) {
	if len(s.latest) == 0 {
		s.cancel()
		return v, d, context.Canceled
	}
	if v.Name, s.latest = s.latest[0], s.latest[1:]; v.Name == "" {
		err = gallery.ErrUnavailable
	}
	return v, d, err
}

func (s *script) Pull(_ context.Context, v v1.Version, _ bool) error {
	s.pulled = append(s.pulled, v.Name)
	return os.WriteFile(s.file, []byte(v.Name), 0o600)
}

func TestEachVersionIsPulledOnce(t *testing.T) {
	file := filepath.Join(t.TempDir(), "disk")
	for _, run := range []struct {
		latest []string
		want   string // pulls, hooks and the number of warnings
	}{{[]string{"1", "1", "", "2"}, "[1 2] [1 2] 1"}, {[]string{"2", "3"}, "[3] [3] 0"}} {
		ctx, cancel := context.WithCancel(t.Context())
		source, hooks, warnings := &script{file: file, latest: run.latest, cancel: cancel}, new(bytes.Buffer), 0
		err := Run(ctx, source, Options{File: file, Hook: "echo $LOGGIA_VERSION", Interval: time.Millisecond, Stdout: hooks,
			Stderr: io.Discard, Fatal: func(error) bool { return true }, Warn: func(error) { warnings++ }})
		if got := fmt.Sprint(source.pulled, strings.Fields(hooks.String()), warnings); err != nil || got != run.want {
			t.Errorf("%q: got %s, %v; want %s", run.latest, got, err, run.want)
		}
	}
}
