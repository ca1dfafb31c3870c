package logbridge

import (
	"context"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
)

const (
	repeatInterval = 10 * time.Minute // between two warnings about one lasting condition
	repeatGap      = 2 * time.Minute  // a message that was absent this long is about a new condition
	maxRepeatKeys  = 4096

	// A warning that a healthy restart also causes is not logged as a warning until it has lasted routineTime, and was
	// repeated routineRepeats times. Its first occurrence is logged at the info level.
	routineTime    = time.Minute
	routineRepeats = 5
)

var (
	// subjectKeys are the attributes in which Raft names another node.
	subjectKeys = []string{"peer", "target", "server-id", "id", "from"}
	// variableNumbers matches durations, sequence numbers and the local port of a connection.
	variableNumbers = regexp.MustCompile(`:\d+->|[ =(][\d.]+[nµm]?s\b|[ =]\d+([ ),]|$)`)
)

// repeats lowers the repetitions of a warning or an error to debug. Raft and memberlist log each failed attempt to
// reach a node, several times a second for as long as it is offline.
type repeats struct {
	mu   sync.Mutex
	seen *lru.Cache[string, repetition]
}

type repetition struct {
	logged, last time.Time
	lowered      int  // since logged
	excused      bool // it was last logged as information
}

func newRepeats() *repeats {
	seen, _ := lru.New[string, repetition](maxRepeatKeys) // fails only for a size below 1
	return &repeats{seen: seen}
}

// log writes a message. attrs are of the type slog.Attr.
func (r *repeats) log(l *slog.Logger, level slog.Level, msg string, attrs ...any) {
	if level >= slog.LevelWarn {
		var lowered int
		level, lowered = r.note(repeatKey(level, msg, attrs), level, level == slog.LevelWarn && routine(msg))
		if lowered > 0 {
			attrs = append(attrs, slog.Int("repeats", lowered))
		}
	}
	l.Log(context.Background(), level, msg, attrs...)
}

// note records an occurrence of a message whose original level is own, and returns the level at which to log it. When
// it returns own, lowered is the number of occurrences that were lowered to debug since the message was last logged.
func (r *repeats) note(key string, own slog.Level, isRoutine bool) (level slog.Level, lowered int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	previous, _ := r.seen.Get(key)
	isNew := now.Sub(previous.last) >= repeatGap
	sinceLogged := now.Sub(previous.logged)
	outlasted := previous.excused && sinceLogged >= routineTime && previous.lowered >= routineRepeats
	switch {
	case isNew && isRoutine:
		r.seen.Add(key, repetition{logged: now, last: now, excused: true})
		return slog.LevelInfo, 0
	case isNew, outlasted, sinceLogged >= repeatInterval:
		r.seen.Add(key, repetition{logged: now, last: now})
		return own, previous.lowered
	}
	previous.last = now
	previous.lowered++
	r.seen.Add(key, previous)
	return slog.LevelDebug, 0
}

// repeatKey is equal for messages about the same condition. An error with another cause is another condition.
func repeatKey(level slog.Level, msg string, attrs []any) string {
	for _, attr := range attrs {
		if a, ok := attr.(slog.Attr); ok && (slices.Contains(subjectKeys, a.Key) || level >= slog.LevelError && a.Key == "error") {
			msg += fmt.Sprintf(" %q", a.Value)
		}
	}
	return variableNumbers.ReplaceAllString(msg, "")
}
