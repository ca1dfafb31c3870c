package root

import (
	"net/http"
	"strings"
	"testing"

	"loggia/cmd/loggia/workflow/exit"
	"loggia/internal/digest"
)

func TestAVariableSelectsTheHashKernel(t *testing.T) {
	isolateUser(t)
	defer digest.SelectKernel("")
	url, _ := serveTLS(t, func(http.ResponseWriter, *http.Request) {})
	for _, variable := range []string{"LOGGIA_SHA256", "LOGGIA_HASH_KERNEL"} { // the second overrides the first
		for _, name := range digest.KernelNames() {
			t.Setenv(variable, strings.ToUpper(name)+"\r")
			expectRun(t, "doctor --address "+url, exit.Failed, "SHA-256 kernel "+name)
		}
		t.Setenv(variable, "fastest")
		expectRun(t, "doctor --address "+url, exit.Usage, variable+`: "fastest"`)
	}
}

func TestAPinnedChecksumSelectsNoKernel(t *testing.T) {
	isolateUser(t)
	url, _ := serveTLS(t, func(http.ResponseWriter, *http.Request) {})
	sum := digest.Of(nil).String()
	for _, value := range []string{sum, "sha256:" + sum, sum + "  loggia.tar.gz"} {
		t.Setenv("LOGGIA_SHA256", value)
		expectRun(t, "doctor --address "+url, exit.Failed, "SHA-256 kernel "+digest.KernelNames()[0])
	}
}
