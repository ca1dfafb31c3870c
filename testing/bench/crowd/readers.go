package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"loggia/api/client"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/digest"
	"loggia/testing/bench/measure"
	"loggia/transfer/pull"
)

const (
	loggia          = "Loggia"
	cliRetryTimeout = 20 * time.Second // as in loggia pull
)

// crowd describes readers of one image.
type crowd struct {
	name     string
	readers  int
	arrival  time.Duration // over which they start
	rate     int64         // of each, in bytes per second; 0 is unlimited
	duration time.Duration // after which each stops; 0 reads to the end
	http2    bool
}

// reader returns how many bytes reader number n has received and checked.
type reader func(ctx context.Context, n int) (int64, error)

// run measures the server with the given process id. A reader that fails is counted, and is no error.
func (c crowd) run(ctx context.Context, server string, pid int, read reader) (result, error) {
	cpuBefore, err := measure.CPU(pid)
	var failed, checked atomic.Int64
	var all sync.WaitGroup
	began := time.Now()
	for n := range c.readers {
		all.Go(func() {
			_ = backoff.Sleep(ctx, c.arrival*time.Duration(n)/time.Duration(c.readers))
			ctx, stop := context.WithCancel(ctx)
			defer stop()
			if c.duration > 0 {
				defer time.AfterFunc(c.duration, stop).Stop()
			}
			got, err := read(ctx, n)
			checked.Add(got)
			if err != nil && ctx.Err() == nil && failed.Add(1) <= 3 {
				fmt.Fprintf(os.Stderr, "%s, reader %d: %v\n", c.name, n, err)
			}
		})
	}
	all.Wait()
	cpu, cpuErr := measure.CPU(pid)
	peak, peakErr := measure.PeakRSS(pid)
	return result{Crowd: c.name, Server: server, Readers: c.readers, Failed: int(failed.Load()), Seconds: time.Since(began).Seconds(),
		Bytes: checked.Load(), PeakRSS: peak, CPUSeconds: (cpu - cpuBefore).Seconds()}, errors.Join(err, cpuErr, peakErr, ctx.Err())
}

// expected is a writer that accepts only its own bytes.
type expected []byte

func (e *expected) Write(p []byte) (int, error) {
	rest, ok := bytes.CutPrefix(*e, p)
	if !ok {
		return 0, errors.New("wrong bytes")
	}
	*e = rest
	return len(p), nil
}

// download fetches an image's URL once, without retries, as curl does.
func (s *site) download(ctx context.Context, c crowd, i *image) (int64, error) {
	transport := s.HTTP(home).Transport.(*http.Transport)
	transport.DialContext = newLink(c.rate).dial
	transport.ForceAttemptHTTP2 = c.http2
	transport.DisableCompression = true
	transport.ResponseHeaderTimeout = c.duration / 2 // a reader that is stopped must have got bytes before
	defer transport.CloseIdleConnections()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, i.url, nil)
	if err != nil {
		return 0, err
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK || response.ContentLength != int64(len(i.qcow2)) || c.http2 != (response.ProtoMajor == 2) {
		return 0, fmt.Errorf("%s %s with %d bytes", response.Proto, response.Status, response.ContentLength)
	}
	return io.Copy(new(expected(i.qcow2)), response.Body)
}

// pull runs the code of loggia pull, which verifies every chunk, with connections of its own. 1,000 processes would not
// fit into most machines.
func (s *site) pull(ctx context.Context, c crowd, i *image) (int64, error) {
	cl, err := client.New(client.Options{Addresses: []string{s.Address(home)}, Token: s.Token(), CACert: s.CACert(),
		RetryTimeout: cliRetryTimeout, Dial: newLink(c.rate).dial})
	if err != nil {
		return 0, err
	}
	defer cl.Close()
	v, err := cl.Version(ctx, i.gallery, "i", "1.0.0", "")
	if err != nil {
		return 0, err
	}
	root, rootErr := digest.Parse(v.Disks[0].Root)
	dir, err := os.MkdirTemp(s.dir, "pull")
	if err := errors.Join(rootErr, err); err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)
	o := pull.Options{Root: root, Out: filepath.Join(dir, "disk"), TempDir: dir, NoSync: true}
	p, err := pull.Run(ctx, cl.Disk(i.gallery, "i", "1.0.0", gallery.LUNOS), o)
	return p.Fetched, err
}
