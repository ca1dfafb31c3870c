package client

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"loggia/api/respond"
	"loggia/api/v1"
)

func TestUnknownFieldIsKnownByItsCodeOrByAReleasedMessage(t *testing.T) {
	current := httptest.NewRecorder()
	if respond.Decode(current, httptest.NewRequest(put, "/", strings.NewReader(`{"later":1}`)), &v1.Gallery{}) == nil {
		t.Fatal("an unknown field was accepted")
	}
	for message, header := range map[string]http.Header{
		"any words":                         current.Header(),
		`body: json: unknown field "later"`: nil,
	} {
		resp := &http.Response{StatusCode: http.StatusBadRequest, Header: header}
		err := oldNodeError{unsupported: unsupported(resp, v1.Error{Target: "body", Message: message})}
		if !LacksField(err, "later") || LacksField(err, "late") {
			t.Errorf("%s: the node lacks %q", message, err.unsupported)
		}
	}
}
