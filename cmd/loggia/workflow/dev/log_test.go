package dev

import (
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
)

func TestDevHidesRaftWarningsUnlessRunning(t *testing.T) {
	var out strings.Builder
	var running atomic.Bool
	log := slog.New(logFilter{Handler: slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelWarn}), running: &running})
	raft := log.With("component", "raft").With("node", "a")
	raft.Warn("hidden")
	raft.Error("shown")
	log.With("component", "stores").Warn("shown")
	running.Store(true)
	raft.Warn("shown")
	if got := out.String(); strings.Contains(got, "hidden") || strings.Count(got, "shown") != 3 {
		t.Errorf("log:\n%s", got)
	}
}
