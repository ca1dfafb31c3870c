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
)

func TestMembershipChangesWarnOfADispute(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Loggia-Position", "c:1:1")
		_, _ = io.WriteString(w, `{"problems": [{"check": "divergence", "subject": "a:7443", "detail": "its state differs"}]}`)
	}))
	defer server.Close()
	ca := filepath.Join(t.TempDir(), "ca.crt")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"members remove a --yes", "members join-token --region west"} {
		var stderr bytes.Buffer
		root := New("dev", io.Discard, &stderr)
		root.SetArgs(append(strings.Fields(line), "--address", server.URL, "--cacert", ca, "--token", "unused"))
		if err := root.ExecuteContext(t.Context()); err != nil || !strings.Contains(stderr.String(), "a:7443: its state differs") {
			t.Errorf("%s: %v, %q", line, err, &stderr)
		}
	}
}
