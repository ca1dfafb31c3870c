package steady

import (
	"context"
	"slices"
	"sync"
	"time"
)

const (
	// Apart is the largest difference at which two clocks still agree. It is well above a round trip plus the 1 s
	// resolution of the reported times, and is a quarter of a lease.
	Apart = 30 * time.Second
	// compareTimeout limits the wait for the other machines' times. It is reached only if clocks differ or most
	// machines do not respond.
	compareTimeout = 2 * time.Second
)

// Verdict is the result of comparing the local clock with those of other machines.
type Verdict struct {
	Right bool            // a majority agrees with the local clock
	Ahead []time.Duration // the local clock's lead over each machine that responded
}

// Ask returns the current time of another machine.
type Ask func(ctx context.Context, other string) (time.Time, error)

// Agree compares the local time with that of the other machines and sets the clock from the result. Call it before
// others rely on the clock.
//   - If a majority, including this machine, agrees, the local time is used without waiting for the rest. That is
//     always the case if there are no others.
//   - Otherwise the lower median of the responses is used, because a slow clock expires nothing early.
//   - If no machine responds, it calls Resume.
//   - If ctx ends first, nothing changes.
func (c *Clock) Agree(ctx context.Context, others []string, ask Ask) Verdict {
	if len(others) == 0 {
		return Verdict{Right: true}
	}
	v := c.Compare(ctx, others, ask)
	switch {
	case ctx.Err() != nil:
	case v.Right:
		c.Confirm()
	case len(v.Ahead) == 0:
		c.Resume()
	default:
		all := append([]time.Duration{0}, v.Ahead...)
		slices.Sort(all)
		c.Correct(c.wall().Round(0).Add(-all[len(all)/2])) // the upper median of the leads is the lower median of the times
	}
	return v
}

// Compare is Agree without an effect on the clock.
func (c *Clock) Compare(ctx context.Context, others []string, ask Ask) (v Verdict) {
	v.Right = len(others) == 0
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	var asking sync.WaitGroup
	defer asking.Wait()
	defer cancel()

	results := make(chan *time.Duration, len(others)) // nil: no answer
	for _, o := range others {
		asking.Go(func() {
			t, err := ask(ctx, o)
			if err != nil {
				results <- nil
				return
			}
			d := c.wall().Round(0).Sub(t)
			results <- &d
		})
	}

	same := 1
	for range others {
		d := <-results
		if d == nil {
			continue
		}
		v.Ahead = append(v.Ahead, *d)
		if d.Abs() <= Apart {
			same++
		}
		v.Right = same > (len(others)+1)/2
		if v.Right {
			break
		}
	}
	return v
}
