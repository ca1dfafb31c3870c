package logbridge

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		log := Limit(slog.New(slog.NewTextHandler(&out, nil)))
		for i := range 100 {
			log.With("attempt", i).WithGroup("port").Warn("accept failed")
			log.Info("routine")
		}
		log.Error("another error")
		time.Sleep(limitInterval + time.Second)
		log.Warn("accept failed")
		for text, want := range map[string]int{"accept failed": limitBurst + 1, "routine": 100, "another error": 1, "suppressed=90": 1} {
			if got := strings.Count(out.String(), text); got != want {
				t.Errorf("%q was logged %d times, want %d", text, got, want)
			}
		}
	})
}
