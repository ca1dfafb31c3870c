package servercmd

import (
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"testing"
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
