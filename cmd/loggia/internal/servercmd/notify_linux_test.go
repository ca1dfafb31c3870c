package servercmd

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"loggia/node/config"
	"loggia/testing/harness/ports"
)

func TestNotifySystemd(t *testing.T) {
	path := filepath.Join(t.TempDir(), "notify")
	t.Setenv("NOTIFY_SOCKET", path)
	var logged strings.Builder
	log := slog.New(slog.NewTextHandler(&logged, nil))
	if notifySystemd("READY=1", log); !strings.Contains(logged.String(), "cannot notify systemd") {
		t.Errorf("without a socket, the log has %q", &logged)
	}
	socket, err := net.ListenPacket("unixgram", path)
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	notifySystemd("READY=1", log)
	message := make([]byte, 64)
	if n, _, err := socket.ReadFrom(message); err != nil || string(message[:n]) != "READY=1" {
		t.Errorf("received %q, %v", message[:n], err)
	}
}

func TestServerTellsSystemdWhenItIsReadyAndStops(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	dir := t.TempDir()
	t.Setenv("NOTIFY_SOCKET", filepath.Join(dir, "notify"))
	socket, socketErr := net.ListenPacket("unixgram", filepath.Join(dir, "notify"))
	listen, listenErr := ports.Address()
	gossip, gossipErr := ports.Address()
	if err := errors.Join(socketErr, listenErr, gossipErr); err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	load := func() (config.Options, error) {
		return config.Load("", func(string) (string, bool) { return "", false }, map[string]string{"region": "west", "bootstrap": "true",
			"data": filepath.Join(dir, "data"), "store-path": filepath.Join(dir, "store"), "listen": listen, "gossip-listen": gossip})
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- serve(ctx, "dev", load, io.Discard) }()
	want := func(state string) {
		t.Helper()
		_ = socket.SetDeadline(time.Now().Add(time.Minute))
		message := make([]byte, 64)
		if n, _, err := socket.ReadFrom(message); err != nil || string(message[:n]) != state {
			t.Errorf("received %q, %v, want %s", message[:n], err, state)
		}
	}
	want("READY=1")
	stop()
	want("STOPPING=1")
	if err := <-ended; err != nil {
		t.Error(err)
	}
}
