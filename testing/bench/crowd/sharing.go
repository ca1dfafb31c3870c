package main

import (
	"context"
	"errors"
	"fmt"
	"time"
)

const (
	stagger   = 2 * time.Second
	storeRate = 4 << 20 // bytes per second
)

func (r *report) cache(ctx context.Context) error {
	return r.staggered(ctx, "staggered readers with the disk cache", false)
}

func (r *report) outage(ctx context.Context) error {
	return r.staggered(ctx, "staggered readers while the store is down", true)
}

// staggered alternates feed downloads and pulls, and begins with an empty cache.
func (r *report) staggered(ctx context.Context, name string, outage bool) error {
	o := siteOptions{stores: 1, abroad: outage, config: fmt.Sprintf("disk_cache: {size: %dMiB}\n", 2**imageMiB+16)}
	return withSite(ctx, o, func(s *site) error {
		regions, source := home, s.stores[0]
		if outage {
			regions, source = home+","+abroad, s.wan
		}
		i, err := s.publishInFeed(ctx, *imageMiB, regions)
		if err := errors.Join(err, s.restart(ctx)); err != nil {
			return err
		}
		if outage {
			s.stores[0].stop()
		}

		source.bytes.Store(0)
		c := crowd{name: name, readers: *readers, arrival: time.Duration(*readers) * stagger}
		one, err := c.run(ctx, loggia, s.Node(home).PID(), func(ctx context.Context, n int) (int64, error) {
			if n%2 == 0 {
				return s.download(ctx, c, i)
			}
			return s.pull(ctx, c, i)
		})
		one.Copies = float64(source.bytes.Load()) / float64(i.size)
		r.add(one)
		r.Verdicts.AtMost(name+": copies sent", one.Copies, 1.2, "x")
		if err != nil || outage {
			return err
		}
		return r.onNginx(ctx, s, c, i)
	})
}

// stores gives each rate-limited store one replica. The image grows with their number, so that all runs are equally long.
func (r *report) stores(ctx context.Context) error {
	var single float64
	for _, count := range []int{1, 3, 10} {
		err := withSite(ctx, siteOptions{stores: count, config: "memory: {read_cache: 0}\n"}, func(s *site) error {
			i, err := s.publish(ctx, "", 3*int64(count), fmt.Sprint(home, "=", count))
			if err := errors.Join(err, s.restart(ctx)); err != nil {
				return err
			}
			for _, store := range s.stores {
				store.rate.Store(storeRate)
			}
			c := crowd{name: fmt.Sprint("rate-limited stores: ", count), readers: *readers}
			one, err := c.run(ctx, loggia, s.Node(home).PID(), func(ctx context.Context, _ int) (int64, error) { return s.pull(ctx, c, i) })
			r.add(one)
			if count == 1 {
				single = one.rate()
			} else {
				r.Verdicts.AtLeast(c.name+": of a linear gain", 100*one.rate()/single/float64(count), 85, "%")
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
