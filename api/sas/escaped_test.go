package sas

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestEscapedSlashIsRouted(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc(Path, func(http.ResponseWriter, *http.Request) {})
	for _, path := range []string{"/v1/links/TOKEN", "/v1/links%2FTOKEN", "/v1/links%2fTOKEN"} {
		w := httptest.NewRecorder()
		if AcceptEscaped(mux).ServeHTTP(w, httptest.NewRequest("PUT", path, nil)); w.Code != http.StatusOK {
			t.Errorf("%s: status %d", path, w.Code)
		}
	}
}
