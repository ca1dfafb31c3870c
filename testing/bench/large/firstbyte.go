package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"loggia/api/v1"
	"loggia/internal/backoff"
)

const pollInterval = 20 * time.Millisecond

func (s *site) restart(ctx context.Context) (cost, error) {
	return s.restartAfter(ctx, func() error { return nil })
}

// restartWithoutCache gives the node the work of a new one, except for receiving the cluster state.
func (s *site) restartWithoutCache(ctx context.Context) (cost, error) {
	return s.restartAfter(ctx, func() error {
		cache := filepath.Join(s.dataDir(), "cache")
		if _, err := os.Stat(cache); err != nil {
			return err
		}
		return os.RemoveAll(cache)
	})
}

// restartAfter stops the node, calls whileStopped, starts the node and downloads the subject's first bytes. The times
// count from when the node is ready, and the other costs from its start.
func (s *site) restartAfter(ctx context.Context, whileStopped func() error) (cost, error) {
	url, err := s.subjectURL(ctx)
	if err != nil {
		return cost{}, err
	}
	if err := s.cluster.Node(measuredRegion).Stop(); err != nil {
		return cost{}, err
	}
	outlivesRow := context.WithoutCancel(ctx)
	if err := errors.Join(whileStopped(), s.cluster.Start(outlivesRow, measuredRegion)); err != nil {
		return cost{}, err
	}
	if err := s.cluster.WaitReady(ctx, measuredRegion); err != nil {
		return cost{}, err
	}
	return s.measureSince(ctx, usage{}, func() error { return s.awaitFirstFrame(ctx, url) })
}

func (s *site) subjectURL(ctx context.Context) (string, error) {
	v := s.subject
	download, err := s.clients[measuredRegion].CreateDownloadURL(ctx, galleryName, v.image, v.name, v1.DownloadURLRequest{})
	return download.URL, err
}

func (s *site) awaitFirstFrame(ctx context.Context, url string) error {
	for {
		if err := s.readFirstFrame(ctx, url); !errors.Is(err, errTryAgain) {
			return err
		}
		if err := backoff.Sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
}

var errTryAgain = errors.New("the node is not available yet")

func (s *site) readFirstFrame(ctx context.Context, url string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	request.Header.Set("Range", fmt.Sprintf("bytes=0-%d", frameBytes-1))
	web := s.cluster.HTTP(measuredRegion)
	web.Timeout = 0 // ctx has one
	defer web.CloseIdleConnections()
	response, err := web.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, frameBytes))
	switch {
	case err != nil:
		return err
	case response.StatusCode == http.StatusServiceUnavailable:
		return errTryAgain
	case response.StatusCode != http.StatusPartialContent:
		return fmt.Errorf("download: %s: %.200q", response.Status, body)
	}
	return s.subject.compareFrame(body, 0)
}
