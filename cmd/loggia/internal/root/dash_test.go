package root

import (
	"bytes"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/node/controller/controllertest"
	"loggia/node/recovery"
)

func TestBackupAndRestoreStream(t *testing.T) {
	t.Chdir(t.TempDir())
	var backup bytes.Buffer
	m := controllertest.NewCluster(t, time.Now, 1, command.CurrentVersion)
	if err := recovery.WriteBackup(&backup, recovery.Secrets{Cluster: controllertest.ClusterID}, m.Snapshot()); err != nil {
		t.Fatal(err)
	}
	run := func(stdin []byte, args ...string) ([]byte, error) {
		var stdout bytes.Buffer
		root := New("dev", &stdout, io.Discard)
		root.SetArgs(args)
		root.SetIn(bytes.NewReader(stdin))
		err := root.ExecuteContext(t.Context())
		return stdout.Bytes(), err
	}
	for _, served := range [][]byte{backup.Bytes(), backup.Bytes()[:backup.Len()-1]} {
		server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(served) }))
		defer server.Close()
		ca := filepath.Join(t.TempDir(), "ca.crt")
		if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
			t.Fatal(err)
		}
		stdout, err := run(nil, "operator", "backup", "-", "--address", server.URL, "--cacert", ca, "--token", "unused")
		if complete := len(served) == backup.Len(); (err == nil) != complete || complete && !bytes.Equal(stdout, served) {
			t.Errorf("%d of %d bytes were served, and %d written: %v", len(served), backup.Len(), len(stdout), err)
		}
	}

	// The region is checked once the whole backup has been read and verified.
	_, err := run(backup.Bytes(), "operator", "restore", "-", "--data", t.TempDir(), "--region", "nowhere", "--store-path", t.TempDir())
	if err == nil || !strings.Contains(err.Error(), `the cluster has no region "nowhere"`) {
		t.Errorf("restore from standard input: %v", err)
	}
	if files, _ := os.ReadDir("."); len(files) > 0 {
		t.Errorf("created %v", files)
	}
}

func TestDashAsADirectoryWarns(t *testing.T) {
	for dir, want := range map[string]bool{"-": true, "./-": false} {
		stderr, _ := runOffline(t, "nbd", "not-a-version", "--socket", "s", "--cache", dir)
		if strings.Contains(stderr, "not standard output") != want {
			t.Errorf("--cache %s: %q", dir, stderr)
		}
	}
}
