// Package journal writes logs, with priorities if the output is the systemd journal.
package journal

import (
	"context"
	"io"
	"log/slog"
	"os"
	"sync"
	"time"

	"loggia/internal/logqueue"
)

// NewLogger returns a logger in the format text or json. If out is a queue, it reports dropped lines in that format.
func NewLogger(format string, level slog.Leveler, out io.Writer) *slog.Logger {
	opts := &slog.HandlerOptions{Level: level}
	handler := withPriorities(out, func(w io.Writer) slog.Handler {
		if format == "json" {
			return slog.NewJSONHandler(w, opts)
		}
		return slog.NewTextHandler(w, opts)
	})
	if queue, ok := out.(*logqueue.Queue); ok {
		queue.ReportWith(func(lines int64) {
			record := slog.NewRecord(time.Now(), slog.LevelWarn, "dropped log lines, because the log's reader did not take them", 0)
			record.Add("lines", lines)
			_ = handler.Handle(context.Background(), record) // bypasses the log level; a write to a queue never fails
		})
	}
	return slog.New(handler)
}

// Prefix returns the sd-daemon(3) prefix that sets a line's priority, or "" if out is not the systemd journal.
func Prefix(out io.Writer, level slog.Level) string {
	switch f, ok := logqueue.Unwrap(out).(*os.File); {
	case !ok || !isJournal(f):
		return ""
	case level >= slog.LevelError:
		return "<3>"
	case level >= slog.LevelWarn:
		return "<4>"
	case level >= slog.LevelInfo:
		return "<6>"
	}
	return "<7>"
}

// withPriorities returns a handler that writes to out, with journal prefixes if out is the journal.
func withPriorities(out io.Writer, newHandler func(io.Writer) slog.Handler) slog.Handler {
	if Prefix(out, slog.LevelInfo) == "" {
		return newHandler(out)
	}
	w := &prefixWriter{out: out}
	return priorityHandler{newHandler(w), w}
}

// prefixWriter prefixes each write. slog's handlers write one record at a time.
type prefixWriter struct {
	out    io.Writer
	mu     sync.Mutex // held while a record is handled
	prefix string
}

func (w *prefixWriter) Write(line []byte) (int, error) {
	n, err := w.out.Write(append([]byte(w.prefix), line...))
	return max(0, n-len(w.prefix)), err
}

type priorityHandler struct {
	slog.Handler
	w *prefixWriter
}

func (h priorityHandler) Handle(ctx context.Context, r slog.Record) error {
	h.w.mu.Lock()
	defer h.w.mu.Unlock()
	h.w.prefix = Prefix(h.w.out, r.Level)
	return h.Handler.Handle(ctx, r)
}

func (h priorityHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return priorityHandler{h.Handler.WithAttrs(attrs), h.w}
}

func (h priorityHandler) WithGroup(name string) slog.Handler {
	return priorityHandler{h.Handler.WithGroup(name), h.w}
}
