package root

import (
	"net/http"
	"testing"

	"loggia/cmd/loggia/internal/exit"
	"loggia/internal/digest"
)

func TestAVariableSelectsTheHashKernel(t *testing.T) {
	isolateUser(t)
	defer digest.SelectKernel("")
	url, _ := serveTLS(t, func(http.ResponseWriter, *http.Request) {})
	for _, name := range digest.KernelNames() {
		t.Setenv("LOGGIA_SHA256", name)
		expectRun(t, "doctor --address "+url, exit.Failed, "SHA-256 kernel "+name)
	}
	t.Setenv("LOGGIA_SHA256", "fastest")
	expectRun(t, "doctor --address "+url, exit.Usage, `LOGGIA_SHA256 is "fastest"`)
}
