package steady

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

const day = 24 * time.Hour

// others simulates members whose clocks have given offsets, or that do not respond.
type others struct {
	m     *machine
	wrong []any // per member: a time.Duration offset, an error to return, or nil to hang
}

func (o *others) names() (all []string) {
	for i := range o.wrong {
		all = append(all, strconv.Itoa(i))
	}
	return all
}

const trip = 100 * time.Millisecond

func (o *others) ask(ctx context.Context, name string) (time.Time, error) {
	i, err := strconv.Atoi(name)
	if err != nil {
		return time.Time{}, err
	}
	time.Sleep(trip)
	switch wrong := o.wrong[i].(type) {
	case time.Duration:
		return start.Add(o.m.passed + wrong).Truncate(time.Second), nil
	case error:
		return time.Time{}, wrong
	}
	<-ctx.Done()
	return time.Time{}, ctx.Err()
}

// A process with a wrong system clock becomes the leader, an hour after it received the last entry.
func TestAgree(t *testing.T) {
	refused := errors.New("refused")
	const right = time.Duration(0)
	for _, x := range []struct {
		name   string
		own    time.Duration
		others []any
		want   time.Duration // expected error of the clock afterwards
		right  bool          // expected Verdict.Right
		took   time.Duration
	}{
		{"alone", 8 * day, nil, 8 * day, true, 0},
		{"all are right", right, []any{right, right}, right, true, trip},
		{"the former leader is gone", right, []any{nil, right}, right, true, trip},
		{"the clocks of five differ by little", 20 * time.Second, []any{right, nil, -5 * time.Second, nil}, 20 * time.Second, true, trip},
		{"ahead", 8 * day, []any{right, right}, right, false, trip},
		{"ahead, and the former leader is gone", 8 * day, []any{nil, right}, right, false, compareTimeout},
		{"behind", -8 * day, []any{right, right}, right, false, trip},
		{"behind, and the former leader is gone", -8 * day, []any{refused, right}, right, false, trip},
		{"another one is ahead", right, []any{nil, 8 * day}, right, false, compareTimeout},
		{"another one is behind", right, []any{right, -8 * day}, right, true, trip},
		{"the only one that answers is behind", right, []any{nil, -8 * day}, right, false, compareTimeout},
		{"nobody answers", 8 * day, []any{nil, nil}, right, false, compareTimeout},
		{"nobody answers, and it was right", right, []any{refused, refused}, right, false, trip},
	} {
		t.Run(x.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := &machine{set: x.own}
				c := m.clock()
				m.floor = start
				c.mu.Lock()
				c.heard = start // as if there had been no other leader's entries since
				c.mu.Unlock()
				m.passed = time.Hour
				o, before := &others{m, x.others}, time.Now()
				v := c.Agree(t.Context(), o.names(), o.ask)
				if took := time.Since(before); took != x.took {
					t.Errorf("it took %s, want %s", took, x.took)
				}
				if wrong := c.Now().Sub(start.Add(m.passed)); (wrong - x.want).Abs() > time.Second {
					t.Errorf("the clock is wrong by %s, want %s", wrong, x.want)
				}
				if v.Right != x.right {
					t.Errorf("it says %+v", v)
				}
				m.passed += day
				if wrong := c.Now().Sub(start.Add(m.passed)); x.own != x.want && len(v.Ahead) > 0 && (wrong-x.want).Abs() > time.Second {
					t.Errorf("a day later it is wrong by %s: it went towards the machine's time", wrong)
				}
			})
		})
	}
}

// The clock must follow the system time again after that has been corrected.
func TestFollowsCorrectedSystemTime(t *testing.T) {
	m := &machine{set: 8 * day}
	c := m.clock()
	c.Correct(start)
	for _, x := range []struct{ set, want time.Duration }{{8 * day, 0}, {-20 * time.Second, -15 * time.Second}, {time.Hour, 0}} {
		m.set = x.set
		m.passed += time.Minute
		if got := c.Now().Sub(start.Add(m.passed)); got != x.want {
			t.Errorf("the machine's time is wrong by %s, and the clock by %s, want %s", x.set, got, x.want)
		}
	}
}

// Agree must change nothing if the node loses leadership meanwhile.
func TestCanceledAgreeChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &machine{set: day, floor: start}
		c := m.clock()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		o := &others{m, []any{nil, time.Duration(0)}}
		if v := c.Agree(ctx, o.names(), o.ask); v.Right || !c.Now().Equal(start.Add(day)) {
			t.Errorf("%s", fmt.Sprint(v, c.Now()))
		}
	})
}
