package main

import (
	"context"
	"io"
	"log/slog"
	"os"
	"sync"
)

// journalPrefix returns the sd-daemon(3) prefix that sets a line's priority, or "" if out is not the systemd journal.
func journalPrefix(out io.Writer, level slog.Level) string {
	switch f, ok := out.(*os.File); {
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
	if journalPrefix(out, slog.LevelInfo) == "" {
		return newHandler(out)
	}
	w := &journalWriter{out: out}
	return journalHandler{newHandler(w), w}
}

// journalWriter prefixes each write. slog's handlers write one record at a time.
type journalWriter struct {
	out    io.Writer
	mu     sync.Mutex // held while a record is handled
	prefix string
}

func (w *journalWriter) Write(line []byte) (int, error) {
	n, err := w.out.Write(append([]byte(w.prefix), line...))
	return max(0, n-len(w.prefix)), err
}

type journalHandler struct {
	slog.Handler
	w *journalWriter
}

func (h journalHandler) Handle(ctx context.Context, r slog.Record) error {
	h.w.mu.Lock()
	defer h.w.mu.Unlock()
	h.w.prefix = journalPrefix(h.w.out, r.Level)
	return h.Handler.Handle(ctx, r)
}

func (h journalHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return journalHandler{h.Handler.WithAttrs(attrs), h.w}
}

func (h journalHandler) WithGroup(name string) slog.Handler {
	return journalHandler{h.Handler.WithGroup(name), h.w}
}
