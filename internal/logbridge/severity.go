package logbridge

import (
	"log/slog"
	"net"
	"strings"
)

// peerFailures start the messages that Raft and memberlist log as errors when another node stops or is unreachable.
var peerFailures = []string{
	"failed to heartbeat to", "failed to appendEntries to", "failed to pipeline appendEntries",
	"failed to start pipeline replication to", "failed to make requestVote RPC", "failed to send snapshot to",
	"failed to install snapshot", "failed to decode incoming command", "failed to flush response",
	"peer has newer term", "memberlist: Push/Pull with", "memberlist: Failed fallback TCP ping",
	"memberlist: failed to receive", "memberlist: Failed to push local state", "memberlist: Failed to read remote state",
	"memberlist: Failed to send",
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
