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
	lowered      int // since logged
}

func newRepeats() *repeats {
	seen, _ := lru.New[string, repetition](maxRepeatKeys) // fails only for a size below 1
	return &repeats{seen: seen}
}

// log writes a message. attrs are of the type slog.Attr.
func (r *repeats) log(l *slog.Logger, level slog.Level, msg string, attrs ...any) {
	if level >= slog.LevelWarn {
		if lowered, due := r.note(repeatKey(level, msg, attrs)); !due {
			level = slog.LevelDebug
		} else if lowered > 0 {
			attrs = append(attrs, slog.Int("repeats", lowered))
		}
	}
	l.Log(context.Background(), level, msg, attrs...)
}

// note reports whether a message is due at its own level, and how often it was lowered since it last was.
func (r *repeats) note(key string) (lowered int, due bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	previous, _ := r.seen.Get(key)
	if now.Sub(previous.last) < repeatGap && now.Sub(previous.logged) < repeatInterval {
		r.seen.Add(key, repetition{previous.logged, now, previous.lowered + 1})
		return 0, false
	}
	r.seen.Add(key, repetition{logged: now, last: now})
	return previous.lowered, true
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
