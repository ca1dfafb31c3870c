package simnet

import (
	"context"
	"errors"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestFilterAffectsWhatOneHostStarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(1, rtt)
		a, b := pair(t, n)
		toA, toB := n.host("a").Packets("u"), n.host("b").Packets("u")
		fails := func(wantRead, wantDial error) {
			t.Helper()
			_ = a.SetReadDeadline(time.Now().Add(time.Minute))
			defer a.SetReadDeadline(time.Time{})
			if _, err := a.Read(make([]byte, 1)); !errors.Is(err, wantRead) {
				t.Errorf("read: %v, want %v", err, wantRead)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if _, err := n.host("a").Dial(ctx, "b:x"); !errors.Is(err, wantDial) {
				t.Errorf("dial: %v, want %v", err, wantDial)
			}
		}

		n.Filter("b", "a", Filter{DropStreams: true, DropDatagrams: true})
		send(t, b, "response")
		expect(t, a, "response")

		n.Filter("a", "b", Filter{DropStreams: true})
		n.host("a").Send("b:u", nil)
		n.host("b").Send("a:u", nil)
		send(t, b, "late")
		fails(os.ErrDeadlineExceeded, context.DeadlineExceeded)
		if len(toA) != 0 || len(toB) != 1 {
			t.Errorf("a got %d datagrams and b %d, want 0 and 1", len(toA), len(toB))
		}
		n.Filter("a", "b", Filter{})
		expect(t, a, "late")

		n.Filter("a", "b", Filter{RejectStreams: true})
		fails(syscall.ECONNRESET, syscall.ECONNREFUSED)
	})
}
