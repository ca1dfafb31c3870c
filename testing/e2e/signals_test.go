package e2e

import (
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
)

func TestSignalsInterruptACommand(t *testing.T) {
	t.Parallel()
	arrived := make(chan struct{})
	node := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		arrived <- struct{}{}
		<-r.Context().Done()
	}))
	defer node.Close()
	dir := t.TempDir()
	writeIn(t, dir, "ca.crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: node.Certificate().Raw})))

	for _, signal := range []syscall.Signal{syscall.SIGHUP, syscall.SIGTERM} {
		// The tests themselves may run under nohup.
		cmd := exec.Command("env", "--default-signal=HUP", loggia, "token", "delete", "t")
		cmd.Env = environment(dir, "LOGGIA_ADDRESS="+node.URL, "LOGGIA_CACERT="+filepath.Join(dir, "ca.crt"))
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		<-arrived
		cmd.Process.Signal(signal)
		if cmd.Wait(); cmd.ProcessState.ExitCode() != 130 {
			t.Errorf("after %v: %v", signal, cmd.ProcessState)
		}
	}
}

func TestAgentOutlivesTheReaderOfItsLog(t *testing.T) {
	t.Parallel()
	arrived := make(chan struct{}, 100)
	node := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		arrived <- struct{}{}
		io.WriteString(w, "<html>Blocked</html>")
	}))
	defer node.Close()
	dir := t.TempDir()
	writeIn(t, dir, "agent.yaml", fmt.Sprintf("addresses: [%s]\ntoken: t\nca: %q\nstate: state\n"+
		"images: [{follow: g/i/stable, directory: {path: images}}]\n",
		node.URL, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: node.Certificate().Raw})))
	reader, log, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	reader.Close()

	cmd := user{environment(dir)}.command("agent", "--once", "--config", filepath.Join(dir, "agent.yaml"))
	cmd.Stderr = log
	if cmd.Run(); cmd.ProcessState.ExitCode() <= 0 || len(arrived) == 0 {
		t.Errorf("%v after %d requests; want an exit code for the block page", cmd.ProcessState, len(arrived))
	}
}
