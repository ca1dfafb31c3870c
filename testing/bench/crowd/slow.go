package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"loggia/internal/backoff"
	"loggia/testing/harness/disks"
)

const (
	slowRate    = 32 << 10 // bytes per second
	arrivalTime = 10 * time.Second
	smallMiB    = 2 // an image that slow readers finish
	otherMiB    = 64
	agentMiB    = 96
)

func slowCrowd(name string, duration time.Duration) crowd {
	return crowd{name: name, readers: *slowCount, arrival: arrivalTime, rate: slowRate, duration: duration}
}

func (r *report) slowFeeds(ctx context.Context) error {
	return r.slow(ctx, (*site).download, slowCrowd("slow feed downloads", 0))
}

func (r *report) longFeeds(ctx context.Context) error {
	large := slowCrowd("slow feed downloads, start of a large image, HTTP/2", *slowTime)
	large.http2 = true
	return r.slow(ctx, (*site).download, large)
}

func (r *report) slowPulls(ctx context.Context) error {
	return r.slow(ctx, (*site).pull, slowCrowd("slow pulls", 0))
}

func (r *report) longPulls(ctx context.Context) error {
	// Each of these pulls has 4 connections, and they outlast the 2 minutes after which a pull without progress gives up.
	large := slowCrowd("slow pulls, start of a large image", *slowTime*9/4)
	return r.slow(ctx, (*site).pull, large)
}

// slow runs a crowd, and meanwhile times the pulls of another tenant.
func (r *report) slow(ctx context.Context, read func(*site, context.Context, crowd, *image) (int64, error), c crowd) error {
	return withSite(ctx, siteOptions{}, func(s *site) error {
		other, err := s.addTenant(ctx)
		if err != nil {
			return err
		}
		mib := int64(smallMiB)
		if c.duration > 0 {
			mib = *imageMiB
		}
		i, err := s.publishInFeed(ctx, mib, home)
		if err := errors.Join(err, s.restart(ctx)); err != nil {
			return err
		}
		usual, err := other.timePulls(ctx, 0)
		if err != nil {
			return err
		}

		var beside errgroup.Group
		var crowded float64
		beside.Go(func() (err error) {
			_ = backoff.Sleep(ctx, arrivalTime)
			crowded, err = other.timePulls(ctx, *slowTime/12)
			return err
		})
		one, err := c.run(ctx, loggia, s.Node(home).PID(), func(ctx context.Context, _ int) (int64, error) { return read(s, ctx, c, i) })
		if err := errors.Join(err, beside.Wait()); err != nil {
			return err
		}
		one.OtherTenant = crowded / usual
		r.add(one)
		r.Verdicts.AtMost(c.name+": node's memory", float64(one.PeakRSS)/(1<<20), 512, "MiB")
		r.Verdicts.AtMost(c.name+": another tenant's pull, of its usual time", one.OtherTenant, 2, "x")
		return r.onNginx(ctx, s, c, i)
	})
}

// tenant is a second tenant with an image of its own.
type tenant struct {
	site  *site
	token string
	image *image
}

func (s *site) addTenant(ctx context.Context) (t tenant, err error) {
	t.site = s
	for _, args := range [][]string{
		{"acl", "tenant", "create", "other"},
		{"acl", "subscription", "create", "other", "--tenant", "other"},
		{"acl", "principal", "create", "guest", "--tenant", "other"},
		{"acl", "role", "assign", "Owner", "guest", "--subscription", "other"},
		{"token", "create", "guest", "--principal", "guest"},
	} {
		if t.token, err = s.cli(ctx, "", args...); err != nil {
			return t, err
		}
	}
	t.image, err = s.publish(ctx, t.token, otherMiB, home)
	return t, err
}

// timePulls returns the median seconds of 7 runs of loggia pull, each after a pause.
func (t tenant) timePulls(ctx context.Context, pause time.Duration) (float64, error) {
	file := filepath.Join(t.site.dir, "other.raw")
	seconds := make([]float64, 7)
	for i := range seconds {
		_ = backoff.Sleep(ctx, pause)
		began := time.Now()
		_, err := t.site.cli(ctx, t.token, "pull", t.image.version(), "-o", file, "--no-sync")
		seconds[i] = time.Since(began).Seconds()
		if err := errors.Join(err, disks.Equal(file, t.image.file), os.Remove(file)); err != nil {
			return 0, err
		}
	}
	fmt.Fprintf(os.Stderr, "another tenant's pulls: %.2f s\n", seconds)
	slices.Sort(seconds)
	return seconds[len(seconds)/2], nil
}

// agents runs real agents at 1 Mbit/s for a while. They then finish without the limit, and their files are compared.
func (r *report) agents(ctx context.Context) error {
	return withSite(ctx, siteOptions{stores: 1}, func(s *site) error {
		i, err := s.publishInFeed(ctx, agentMiB, home)
		if err != nil {
			return err
		}
		hosts := make([]host, *readers)
		for n := range hosts {
			if hosts[n], err = s.addHost(ctx, fmt.Sprint("host", n), i); err != nil {
				return err
			}
		}

		c := crowd{readers: *readers, arrival: arrivalTime, rate: 1e6 / 8, duration: *slowTime}
		for _, distance := range []time.Duration{100 * time.Millisecond, 0} {
			c.name = fmt.Sprintf("agents at 1 Mbit/s, store %d ms away", distance.Milliseconds())
			s.stores[0].delay.Store(int64(distance))
			if err := s.restart(ctx); err != nil {
				return err
			}
			one, err := c.run(ctx, loggia, s.Node(home).PID(), func(ctx context.Context, n int) (int64, error) {
				before := hosts[n].written()
				err := hosts[n].run(ctx, "bandwidth: 1Mbit/s\n")
				return hosts[n].written() - before, err
			})
			if err != nil {
				return err
			}
			r.add(one)
			r.Verdicts.AtMost(c.name+": node's memory", float64(one.PeakRSS)/(1<<20), 256, "MiB")
		}
		for _, h := range hosts {
			if err := errors.Join(h.run(ctx, ""), disks.Equal(i.file, filepath.Join(h.dir, "images", "i-1.0.0.raw")), os.RemoveAll(h.dir)); err != nil {
				return err
			}
		}
		return r.onNginx(ctx, s, c, i)
	})
}
