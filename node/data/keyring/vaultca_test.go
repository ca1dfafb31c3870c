package keyring

import (
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"loggia/node/config"
)

func TestVaultCAFileWithByteOrderMark(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "{}") }))
	defer server.Close()
	c := config.Vault{Address: server.URL, CAFile: filepath.Join(t.TempDir(), "ca.crt")}
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	for text, valid := range map[string]bool{"\ufeff" + string(ca): true, "\ufeff": false} {
		if err := os.WriteFile(c.CAFile, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		v, err := newTransit(c)
		if valid && err == nil {
			_, err = v.client.Logical().ReadWithContext(t.Context(), "transit/keys/k")
		}
		if (err == nil) != valid {
			t.Errorf("%.20q: %v", text, err)
		}
	}
}
