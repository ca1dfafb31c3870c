package root

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"loggia/cmd/loggia/workflow/exit"
)

func TestVerbsOfOtherTools(t *testing.T) {
	isolateUser(t)
	for line, want := range map[string]string{
		"push disk.raw g/i/1.0.0 --regions a": "did you mean loggia publish FILE",
		"promote g/i/1.0.0":                   "did you mean loggia channel set",
		"version rollback g/i":                "did you mean loggia channel rollback",
		"revoke g/i/1.0.0 --reason bad":       "did you mean loggia version revoke",
		"token revoke ci":                     "loggia token",
		"version --nope":                      "unknown flag",
	} {
		expectRun(t, line, exit.Usage, want)
	}
}

func TestMissingCA(t *testing.T) {
	isolateUser(t)
	url, _ := serveTLS(t, http.NotFound)
	for _, line := range []string{"gallery list", "version delete g/i/1.0.0"} {
		root := New("dev", io.Discard, io.Discard)
		root.SetArgs(append(strings.Fields(line), "--token", "t", "--address", url))
		cmd, err := root.ExecuteContextC(t.Context())
		if text := Explain(cmd, err); exit.Code(err) != exit.Unreachable || strings.Contains(text, "x509") || !strings.Contains(text, "--cacert") {
			t.Errorf("%s: exit code %d: %s", line, exit.Code(err), text)
		}
	}
}

func TestIDDoesNotMoveEarlierNamesToItsScope(t *testing.T) {
	isolateUser(t)
	const id = "/subscriptions/7f6b5b0e-3c53-4f0a-9d5e-0a1b2c3d4e5f/resourceGroups/%s/providers/Microsoft.Compute/galleries/g/images/i/versions/2.0.0"
	for _, first := range []string{"g/i/1.0.0", fmt.Sprintf(id, "test")} {
		expectRun(t, "version delete "+first+" "+fmt.Sprintf(id, "prod"), exit.Usage, "would change the scope")
	}
}
