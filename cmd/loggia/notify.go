package main

import (
	"context"
	"log/slog"
	"net"
	"os"
	"time"

	"loggia/cmd/loggia/workflow/dev"
	"loggia/node"
)

// readyTimeout limits how long systemd waits for a leader. A node without quorum still serves reads, so it must not
// fail to start.
const readyTimeout = 15 * time.Second

func notifyWhenReady(ctx context.Context, n *node.Node, log *slog.Logger) {
	if os.Getenv("NOTIFY_SOCKET") == "" {
		return
	}
	limited, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	err := dev.WaitReady(limited, n)
	if ctx.Err() != nil {
		return
	}
	if err != nil {
		log.Warn("started, but not ready yet", "reason", n.Ready())
	}
	notifySystemd("READY=1", log)
}

// notifySystemd sends a state as sd_notify(3) does. It does nothing outside a Type=notify unit.
func notifySystemd(state string, log *slog.Logger) {
	socket := os.Getenv("NOTIFY_SOCKET")
	if socket == "" {
		return
	}
	conn, err := net.Dial("unixgram", socket)
	if err == nil {
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(5 * time.Second))
		_, err = conn.Write([]byte(state))
	}
	if err != nil {
		log.Warn("cannot notify systemd", "state", state, "error", err)
	}
}
