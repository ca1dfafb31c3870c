package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"loggia/testing/harness/disks"
)

// host is the directory and the configuration of one agent.
type host struct {
	site        *site
	dir, config string
}

func (s *site) addHost(ctx context.Context, name string, i *image) (host, error) {
	h := host{site: s, dir: filepath.Join(s.dir, name)}
	identity, err := s.cli(ctx, "", "host", "add", name, "--scope", i.gallery)
	h.config = fmt.Sprintf("%s\nstate: %q\nimages:\n  - follow: %s/i/latest\n    directory: {path: %q, format: raw}\n",
		identity, filepath.Join(h.dir, "state"), i.gallery, filepath.Join(h.dir, "images"))
	return h, errors.Join(err, os.Mkdir(h.dir, 0o700))
}

// run runs the agent once, with further lines of configuration.
func (h host) run(ctx context.Context, settings string) error {
	file := filepath.Join(h.dir, "host.yaml")
	if err := os.WriteFile(file, []byte(h.config+settings), 0o600); err != nil {
		return err
	}
	cmd := h.site.CLI(ctx, home, "agent", "--config", file, "--once")
	cmd.Env = []string{"HOME=" + h.dir}
	if printed, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("agent in %s: %w: %s", h.dir, err, printed)
	}
	return nil
}

// written returns the bytes of data in the host's files, which are nearly all verified chunks.
func (h host) written() (bytes int64) {
	_ = filepath.WalkDir(h.dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return nil
		}
		f, err := os.Open(path)
		if err != nil {
			return nil
		}
		defer f.Close()
		return disks.Data(f, func(x disks.Extent) error {
			bytes += x.Length
			return nil
		})
	})
	return bytes
}
