package connection

import (
	"encoding/base64"
	"strings"
	"testing"
	"time"

	"loggia/internal/progress"
)

func TestCommandKeepsItsPrincipal(t *testing.T) {
	for _, name := range []string{"XDG_CONFIG_HOME", "HOME", "AppData"} {
		t.Setenv(name, t.TempDir())
	}
	t.Setenv("LOGGIA_TOKEN", "")
	t.Setenv("LOGGIA_CLIENT_ID", "b")
	t.Setenv("LOGGIA_CLIENT_SECRET", "of another principal, so it must stay unused")
	token := func(principal, signature string) string {
		return "h." + base64.RawURLEncoding.EncodeToString([]byte(`{"oid":"`+principal+`"}`)) + "." + signature
	}
	var warnings strings.Builder
	s := &Settings{Log: progress.Writer{Out: &warnings}, Addresses: []string{"https://node"}}
	for i, step := range []struct{ saved, want string }{
		{token("a", "1"), token("a", "1")},
		{token("b", "1"), token("a", "1")},
		{token("b", "2"), token("a", "1")},
		{"", token("a", "1")},
		{token("a", "2"), token("a", "2")},
	} {
		if err := SaveLogin(s.Addresses, step.saved, time.Now().Add(time.Hour)); err != nil {
			t.Fatal(err)
		}
		if got, err := s.currentToken(); got != step.want || err != nil {
			t.Errorf("step %d: got %q, %v; want %q", i, got, err, step.want)
		}
	}
	if strings.Count(warnings.String(), "another principal") != 1 {
		t.Errorf("warnings: %q", warnings.String())
	}
}
