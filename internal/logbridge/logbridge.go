// Package logbridge forwards the log output of libraries to log/slog.
package logbridge

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"
)

// Writer returns a writer that logs lines such as "2026/01/02 03:04:05 [WARN] memberlist: text". Info messages are
// logged at debug level, because operators do not need them.
func Writer(l *slog.Logger) io.Writer { return lines{l, newRepeats()} }

type lines struct {
	l       *slog.Logger
	repeats *repeats
}

var marks = []struct {
	mark  string
	level slog.Level
}{
	{"[ERR]", slog.LevelError}, {"[ERROR]", slog.LevelError}, {"[WARN]", slog.LevelWarn},
	{"[INFO]", slog.LevelDebug}, {"[DEBUG]", slog.LevelDebug - 4}, {"[TRACE]", slog.LevelDebug - 8},
}

func (w lines) Write(b []byte) (int, error) {
	for line := range bytes.Lines(b) {
		text, level := split(strings.TrimSpace(string(line)))
		if text != "" {
			w.repeats.log(w.l, severity(level, text), text)
		}
	}
	return len(b), nil
}

// split removes a line's first level marker and everything before it, and returns the rest with the level.
func split(line string) (text string, level slog.Level) {
	text = line
	level = slog.LevelDebug
	first := len(line)
	for _, m := range marks {
		if i := strings.Index(line, m.mark); i >= 0 && i < first {
			first = i
			text = strings.TrimSpace(line[i+len(m.mark):])
			level = m.level
		}
	}
	return text, level
}

// HC returns an hclog.Logger that logs to l, one level down for info and below.
func HC(l *slog.Logger) hclog.Logger { return &hc{l: l, repeats: newRepeats()} }

type hc struct {
	l       *slog.Logger
	name    string
	with    []any
	repeats *repeats
}

var levels = map[hclog.Level]slog.Level{
	hclog.Trace: slog.LevelDebug - 8, hclog.Debug: slog.LevelDebug - 4, hclog.Info: slog.LevelDebug,
	hclog.Warn: slog.LevelWarn, hclog.Error: slog.LevelError,
}

// Log implements hclog.Logger, as do the following methods.
func (h *hc) Log(level hclog.Level, msg string, args ...any) {
	to, ok := levels[level]
	if !ok || !h.l.Enabled(context.Background(), to) {
		return
	}
	h.repeats.log(h.l, severity(to, fmt.Sprint(msg, args)), msg, clean(args)...)
}

// clean converts hclog's key-value pairs to slog attributes.
func clean(args []any) []any {
	out := make([]any, 0, len(args))
	for i := 0; i+1 < len(args); i += 2 {
		key, ok := args[i].(string)
		if !ok {
			key = fmt.Sprint(args[i])
		}
		v := args[i+1]
		if f, ok := v.(hclog.Format); ok && len(f) > 0 {
			v = fmt.Sprintf(fmt.Sprint(f[0]), f[1:]...)
		}
		out = append(out, slog.Any(key, v))
	}
	return out
}

func (h *hc) Trace(msg string, args ...any) { h.Log(hclog.Trace, msg, args...) }
func (h *hc) Debug(msg string, args ...any) { h.Log(hclog.Debug, msg, args...) }
func (h *hc) Info(msg string, args ...any)  { h.Log(hclog.Info, msg, args...) }
func (h *hc) Warn(msg string, args ...any)  { h.Log(hclog.Warn, msg, args...) }
func (h *hc) Error(msg string, args ...any) { h.Log(hclog.Error, msg, args...) }

func (h *hc) enabled(l hclog.Level) bool { return h.l.Enabled(context.Background(), levels[l]) }
func (h *hc) IsTrace() bool              { return h.enabled(hclog.Trace) }
func (h *hc) IsDebug() bool              { return h.enabled(hclog.Debug) }
func (h *hc) IsInfo() bool               { return h.enabled(hclog.Info) }
func (h *hc) IsWarn() bool               { return h.enabled(hclog.Warn) }
func (h *hc) IsError() bool              { return h.enabled(hclog.Error) }

func (h *hc) ImpliedArgs() []any { return h.with }
func (h *hc) With(args ...any) hclog.Logger {
	return &hc{l: h.l.With(clean(args)...), repeats: h.repeats, name: h.name, with: append(append([]any(nil), h.with...), args...)}
}
func (h *hc) Name() string { return h.name }
func (h *hc) Named(name string) hclog.Logger {
	if h.name != "" {
		name = h.name + "." + name
	}
	return h.ResetNamed(name)
}
func (h *hc) ResetNamed(name string) hclog.Logger {
	return &hc{l: h.l, repeats: h.repeats, name: name, with: h.with}
}
func (h *hc) SetLevel(hclog.Level) {}
func (h *hc) GetLevel() hclog.Level {
	for _, l := range []hclog.Level{hclog.Trace, hclog.Debug, hclog.Info, hclog.Warn} {
		if h.enabled(l) {
			return l
		}
	}
	return hclog.Error
}

func (h *hc) StandardLogger(*hclog.StandardLoggerOptions) *log.Logger {
	return log.New(h.StandardWriter(nil), "", 0)
}
func (h *hc) StandardWriter(*hclog.StandardLoggerOptions) io.Writer { return lines{h.l, h.repeats} }

// peerFailures start the messages that Raft and memberlist log as errors when another node stops or is unreachable.
var peerFailures = []string{
	"failed to heartbeat to", "failed to appendEntries to", "failed to pipeline appendEntries",
	"failed to start pipeline replication to", "failed to make requestVote RPC", "failed to send snapshot to",
	"failed to install snapshot", "failed to decode incoming command", "failed to flush response",
	"peer has newer term", "memberlist: Push/Pull with", "memberlist: Failed fallback TCP ping",
	"memberlist: failed to receive", "memberlist: Failed to push local state", "memberlist: Failed to read remote state",
	"memberlist: Failed to send",
	`memberlist: discarding stream with unacceptable label "":`, // the peer closed the connection before its first byte
}

// recoverySteps start the warnings with which Raft and memberlist elect a leader, or bring a node up to date.
var recoverySteps = []string{
	"heartbeat timeout reached", "Election timeout reached", "no known peers", "not part of stable configuration",
	"rejecting pre-vote request", "rejecting vote request", "duplicate requestVote", "new leader elected", "failed to contact",
	"failed to get previous log", "previous log term mis-match", "appendEntries rejected", "clearing log suffix",
	"memberlist: Refuting",
}

// routine reports whether a warning also occurs when a healthy node joins or restarts.
func routine(text string) bool {
	starts := func(prefix string) bool { return strings.HasPrefix(text, prefix) }
	return slices.ContainsFunc(peerFailures, starts) || slices.ContainsFunc(recoverySteps, starts)
}

// severity lowers errors that are part of normal operation. A connection that this process closed itself is
// debug output, and an unreachable peer is a warning. Storage failures stay errors.
func severity(level slog.Level, text string) slog.Level {
	if level < slog.LevelError {
		return level
	}
	if strings.Contains(text, net.ErrClosed.Error()) || strings.Contains(text, "transport shutdown") {
		return slog.LevelDebug
	}
	for _, prefix := range peerFailures {
		if strings.HasPrefix(text, prefix) {
			return slog.LevelWarn
		}
	}
	return level
}
