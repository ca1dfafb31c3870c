package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
)

func (s *site) profileSocket() string { return filepath.Join(s.dir, "pprof") }

// enableProfiles implements clusterlab.Options.EditConfig.
func (s *site) enableProfiles(region, config string) (string, error) {
	if s.profiles == "" || region != measuredRegion {
		return config, nil
	}
	config += fmt.Sprintf("debug: {listen: 'unix:%s'}\n", s.profileSocket())
	return config, os.MkdirAll(s.profiles, 0o755)
}

// startProfiles saves CPU profiles of the node until stop is called. A profile's duration must be known in advance, so
// a job gets many short ones, which go tool pprof adds up.
func (s *site) startProfiles(ctx context.Context) (stop func() error) {
	var g errgroup.Group
	var stopped atomic.Bool
	g.Go(func() error {
		for n := 0; s.profiles != "" && !stopped.Load(); n++ {
			if err := s.saveProfile(ctx, filepath.Join(s.profiles, fmt.Sprintf("%s.%d.prof", s.job, n))); err != nil {
				return fmt.Errorf("profile the node: %w", err)
			}
		}
		return nil
	})
	return func() error {
		stopped.Store(true)
		return g.Wait()
	}
}

func (s *site) saveProfile(ctx context.Context, file string) error {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", s.profileSocket())
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://localhost/debug/pprof/profile?seconds=5", nil)
	if err != nil {
		return err
	}
	response, err := (&http.Transport{DialContext: dial, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	profile, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", response.Status, profile)
	}
	return os.WriteFile(file, profile, 0o644)
}
