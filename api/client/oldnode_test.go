package client

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"loggia/api/respond"
	"loggia/api/v1"
)

func TestUnknownFieldIsKnownByItsCode(t *testing.T) {
	current := httptest.NewRecorder()
	if respond.Decode(current, httptest.NewRequest(put, "/", strings.NewReader(`{"later":1}`)), &v1.Gallery{}) == nil {
		t.Fatal("an unknown field was accepted")
	}
	resp := &http.Response{StatusCode: http.StatusBadRequest, Header: current.Header()}
	err := oldNodeError{unsupported: unsupported(resp, v1.Error{Message: "any words"})}
	if !LacksField(err, "later") || LacksField(err, "late") {
		t.Errorf("the node lacks %q", err.unsupported)
	}
}
