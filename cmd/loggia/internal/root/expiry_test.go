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
	"sync/atomic"
	"testing"
)

func TestExpiryResumeSaysWhatItDeletes(t *testing.T) {
	for _, c := range []struct {
		status     int
		body, want string
	}{
		{http.StatusOK, `{"held": true, "versions": [{"name": "g/i/1.0.0", "action": "delete"}]}`, "g/i/1.0.0"},
		{http.StatusForbidden, `{"error": {"code": "Forbidden", "message": "no permission"}}`, "cannot list"},
	} {
		var resumed atomic.Bool
		server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.Header().Set("Loggia-Position", "c:1:1")
			if r.Method == http.MethodPost {
				resumed.Store(true)
				w.WriteHeader(http.StatusNoContent)
				return
			}
			w.WriteHeader(c.status)
			_, _ = io.WriteString(w, c.body)
		}))
		defer server.Close()
		ca := filepath.Join(t.TempDir(), "ca.crt")
		if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
			t.Fatal(err)
		}
		run := func(line string) (string, error) {
			var out bytes.Buffer
			root := New("dev", &out, &out)
			root.SetArgs(append(strings.Fields(line), "--address", server.URL, "--cacert", ca, "--token", "unused"))
			err := root.ExecuteContext(t.Context())
			return out.String(), err
		}
		out, err := run("operator expiry resume --dry-run")
		if resumed.Load() || (err == nil) != (c.status == http.StatusOK) || err == nil && !strings.Contains(out, c.want) {
			t.Errorf("dry run after %d: resumed %t, %v, %q", c.status, resumed.Load(), err, out)
		}
		if out, err := run("operator expiry resume"); !resumed.Load() || err != nil || !strings.Contains(out, c.want) {
			t.Errorf("after %d: resumed %t, %v, %q", c.status, resumed.Load(), err, out)
		}
	}
}
