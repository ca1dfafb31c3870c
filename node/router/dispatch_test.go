package router

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestWriteIsNotRedirectedToAnotherResource(t *testing.T) {
	h := New(Options{Log: slog.New(slog.DiscardHandler)}).dispatch(nil, nil, http.NotFoundHandler())
	for request, want := range map[string]int{
		"DELETE /v1/hosts/../galleries/g":  http.StatusBadRequest,
		"DELETE /v1/galleries/g/images/..": http.StatusBadRequest,
		"DELETE /v1/galleries/a..b":        http.StatusNotFound,
		"GET /v1/hosts/../galleries/g":     http.StatusNotFound,
	} {
		method, path, _ := strings.Cut(request, " ")
		w := httptest.NewRecorder()
		if h.ServeHTTP(w, httptest.NewRequest(method, path, nil)); w.Code != want {
			t.Errorf("%s: %d, want %d", request, w.Code, want)
		}
	}
}
