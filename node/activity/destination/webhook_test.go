package destination

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"loggia/gallery"
	"loggia/node/config"
)

func TestWebhookCAFileWithByteOrderMark(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	hook := &config.Webhook{URL: server.URL, CAFile: filepath.Join(t.TempDir(), "ca.crt")}
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	if err := os.WriteFile(hook.CAFile, append([]byte("\ufeff"), ca...), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := post(t.Context(), hook, "", []gallery.Event{{}}); err != nil {
		t.Error(err)
	}
}
