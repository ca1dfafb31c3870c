package root

import (
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"loggia/cmd/loggia/workflow/connection"
	"loggia/cmd/loggia/workflow/exit"
)

func TestClientIDThatLosesToASavedToken(t *testing.T) {
	isolateUser(t)
	url, ca := serveTLS(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "{}") })
	cluster := " --address " + url + " --cacert " + ca
	expectRun(t, "context add a --token operator"+cluster, exit.OK, "")
	login := "a." + base64.RawURLEncoding.EncodeToString([]byte(`{"appid":"ci"}`)) + ".c"
	if err := connection.SaveLogin([]string{url}, login, time.Now().Add(time.Hour)); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		id, flags string
		warnings  int
	}{{"", "", 0}, {"ci", "", 1}, {"ci", "--context a", 1}, {"ci", "--token t", 0}, {"ci", cluster, 0}, {"other", cluster, 1}} {
		t.Setenv("LOGGIA_CLIENT_ID", tc.id)
		var said strings.Builder
		root := New("dev", io.Discard, &said)
		root.SetArgs(strings.Fields("whoami " + tc.flags))
		if err := root.ExecuteContext(t.Context()); err != nil || strings.Count(said.String(), "LOGGIA_CLIENT_ID") != tc.warnings {
			t.Errorf("%+v: %v, %q", tc, err, said.String())
		}
	}
}
