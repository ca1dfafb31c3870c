package root

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"loggia/cmd/loggia/workflow/exit"
)

func TestDoctorProbes(t *testing.T) {
	isolateUser(t)
	url, ca := serveTLS(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Date", time.Now().Add(time.Hour).UTC().Format(http.TimeFormat))
		_, _ = w.Write([]byte("{}"))
	})
	expectRun(t, "doctor --address "+url, exit.Failed, "--cacert")
	expectRun(t, "doctor --cacert "+ca+" --address "+strings.Replace(url, "127.0.0.1", "localhost", 1), exit.Failed, "to hosts")
	for _, want := range []string{"ahead of this machine", "NTP", "no leader"} {
		expectRun(t, "doctor --cacert "+ca+" --address "+url, exit.Failed, want)
	}
}
