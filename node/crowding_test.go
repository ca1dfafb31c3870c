package node

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/v1"
)

func TestOnlyLongIdleConnectionsAreClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var conns idleConns
		open := func(states ...http.ConnState) net.Conn {
			c, _ := net.Pipe()
			for _, s := range states {
				conns.track(c, s)
			}
			return c
		}
		old := open(http.StateActive, http.StateIdle)
		active := open(http.StateIdle, http.StateActive)
		polling := open(http.StateIdle, http.StateHijacked)
		time.Sleep(minIdleTime)
		recent := open(http.StateIdle)

		conns.closeOldest()
		synctest.Wait()
		for c, want := range map[net.Conn]error{old: io.ErrClosedPipe, active: nil, polling: nil, recent: nil} {
			if err := c.SetDeadline(time.Time{}); err != want {
				t.Errorf("a connection has the error %v, want %v", err, want)
			}
		}
	})
}

func TestCrowdedConnectionRefusesOnlyExtraRequests(t *testing.T) {
	h := sparingDescriptors(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}), slog.New(slog.DiscardHandler))
	for _, c := range []struct {
		crowded bool
		extra   string
		status  int
	}{{false, "1", 200}, {true, "", 200}, {true, "1", 429}} {
		r := httptest.NewRequest(http.MethodPost, "/", nil)
		r.Header.Set(v1.ExtraHeader, c.extra)
		if c.crowded {
			r = r.WithContext(context.WithValue(r.Context(), crowdedKey{}, true))
		}
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		if closes := w.Header().Get("Connection") == "close"; w.Code != c.status || closes != c.crowded {
			t.Errorf("%+v: status %d, closes: %v", c, w.Code, closes)
		}
	}
}
