package main

import (
	"context"
	"time"

	"loggia/testing/harness/netlab"
)

// flow is the traffic of one job in one direction of the link.
type flow struct {
	Name    string        `json:"name"`
	RTT     time.Duration `json:"rtt"`
	Bytes   int64         `json:"bytes"`       // on the line, headers included, by the kernel's counter at the receiver
	Between time.Duration `json:"firstToLast"` // from the first byte to the last
	Whole   time.Duration `json:"whole"`       // from the request to completion
	Steps   []int64       `json:"steps"`       // bytes per sampling interval
}

const every = 100 * time.Millisecond

// edge is the number of bytes ignored at each end of a flow, which covers handshakes and unrelated requests.
const edge = 256 << 10

// share returns the link's utilization between the first byte and the last.
func (f flow) share(rateMbit int) float64 {
	return float64(f.Bytes) * 8 / f.Between.Seconds() / float64(rateMbit) / 1e6
}

// window is the period over which best averages.
const window = 5 * time.Second

// best returns the highest utilization in any window, or that of the whole flow if it is shorter than a window.
func (f flow) best(rateMbit int) float64 {
	n := min(int(window/every), len(f.Steps))
	var sum, most int64
	for i, step := range f.Steps {
		sum += step
		if i >= n {
			sum -= f.Steps[i-n]
		}
		most = max(most, sum)
	}
	return float64(most) * 8 / (time.Duration(n) * every).Seconds() / float64(rateMbit) / 1e6
}

// ideal returns the transfer time of the bytes at the link's full rate.
func (f flow) ideal(rateMbit int) time.Duration {
	return time.Duration(float64(f.Bytes) * 8 / float64(rateMbit) / 1e6 * float64(time.Second))
}

// observe runs job and samples the traffic that a region receives meanwhile.
func observe(ctx context.Context, lab *netlab.Lab, from, to, name string, job func() error) (flow, error) {
	f := flow{Name: name}
	start, err := lab.Between(to, from)
	if err != nil {
		return f, err
	}
	ctx, cancel := context.WithCancel(ctx)
	watched := make(chan error, 1)
	began := time.Now()
	var at []time.Time
	var seen []int64 // since the start
	look := func() error {
		now, err := lab.Between(to, from)
		at, seen = append(at, time.Now()), append(seen, now.Received-start.Received)
		return err
	}
	go func() { // ends with cancel
		tick := time.NewTicker(every)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				if err := look(); err != nil {
					watched <- err
					return
				}
			case <-ctx.Done():
				watched <- look()
				return
			}
		}
	}()
	err = job()
	f.Whole = time.Since(began)
	cancel()
	if e := <-watched; err == nil {
		err = e
	}
	if err != nil {
		return f, err
	}
	f.Bytes = seen[len(seen)-1]
	last := int64(0)
	first, end := began, began
	for i, n := range seen {
		f.Steps = append(f.Steps, n-last)
		if n < edge && i > 0 {
			first = at[i]
		}
		if end == began && n >= f.Bytes-edge {
			end = at[i]
		}
		last = n
	}
	f.Between = end.Sub(first)
	return f, nil
}
