package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func repositoryFile(t *testing.T, name string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join("../..", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// shellBlocks returns the sh blocks of a manual page.
func shellBlocks(page string) (blocks []string) {
	for _, match := range regexp.MustCompile("(?ms)^```sh\n(.*?)^```").FindAllStringSubmatch(page, -1) {
		blocks = append(blocks, match[1])
	}
	return blocks
}

// scriptEnv is the user's environment with the program under test in PATH. Requests to other hosts than loopback go
// to a proxy that fails the test.
func scriptEnv(t *testing.T, u user) []string {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("a script tried to reach %s", r.Host)
		w.WriteHeader(http.StatusForbidden)
	}))
	t.Cleanup(proxy.Close)
	const direct = "127.0.0.1,localhost"
	return u.with("PATH="+filepath.Dir(loggia)+":"+u.value("PATH"), "https_proxy="+proxy.URL, "HTTPS_PROXY="+proxy.URL,
		"http_proxy="+proxy.URL, "HTTP_PROXY="+proxy.URL, "no_proxy="+direct, "NO_PROXY="+direct, fewerCollections).env
}

// runScript runs commands in dir, stops at the first failure, and returns their output.
func runScript(t *testing.T, u user, dir, script string) string {
	t.Helper()
	return startScript(t, u, dir, script)()
}

// startScript starts what runScript runs. The caller must call wait, which returns the output.
func startScript(t *testing.T, u user, dir, script string) (wait func() string) {
	t.Helper()
	shell := exec.Command("timeout", fmt.Sprintf("%dm", 5*slowdown), "bash", "-exo", "pipefail", "-c", script) // timeout ends the process group
	shell.Dir, shell.Env = dir, scriptEnv(t, u)
	var out strings.Builder
	shell.Stdout, shell.Stderr = &out, &out
	if err := shell.Start(); err != nil {
		t.Fatal(err)
	}
	return func() string {
		t.Helper()
		if err := shell.Wait(); err != nil {
			t.Fatalf("%v\n%s", err, &out)
		}
		return out.String()
	}
}
