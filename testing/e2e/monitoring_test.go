//go:build full

package e2e

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// prometheusCommand finds prometheus or promtool on the PATH or where scripts/setup.sh unpacks them.
func prometheusCommand(t *testing.T, name string, args ...string) *exec.Cmd {
	t.Helper()
	cache, _ := os.UserCacheDir() // without one, the lookup below fails
	tools := cmp.Or(os.Getenv("LOGGIA_TOOLS"), filepath.Join(cache, "loggia/tools/bin"))
	for _, candidate := range []string{name, filepath.Join(tools, name)} {
		if path, err := exec.LookPath(candidate); err == nil {
			return exec.CommandContext(t.Context(), path, args...)
		}
	}
	t.Fatalf("%s is not installed; run scripts/setup.sh test", name)
	return nil
}

func TestMonitoringAlertRules(t *testing.T) {
	t.Parallel()
	out, err := prometheusCommand(t, "promtool", "test", "rules", "../../monitoring/alerts_test.yml").CombinedOutput()
	if err != nil {
		t.Errorf("promtool: %v\n%s", err, out)
	}
	tests, runbook := repositoryFile(t, "monitoring/alerts_test.yml"), regexp.MustCompile(`runbook_url: (\S+)#(\S+)`)
	for _, rule := range strings.Split(repositoryFile(t, "monitoring/alerts.yml"), "- alert: ")[1:] {
		name := strings.Fields(rule)[0]
		if !strings.Contains(tests, "alertname: "+name+"\n") {
			t.Errorf("%s has no test", name)
		}
		link := runbook.FindStringSubmatch(rule)
		if link == nil || !strings.Contains(strings.ToLower(repositoryFile(t, link[1])),
			"# "+strings.ReplaceAll(link[2], "-", " ")+"\n") {
			t.Errorf("%s does not link to a section of the manual: %q", name, link)
		}
	}
}

// startPrometheus follows docs/operations/monitoring.md and returns the server's address.
func startPrometheus(t *testing.T, c *cluster) string {
	t.Helper()
	dir, address := t.TempDir(), port(t)
	c.ok(t, "acl", "principal", "create", "prometheus", "--secret=false")
	c.ok(t, "acl", "role", "assign", "Reader", "prometheus", "--scope", "/")
	writeIn(t, dir, "loggia.token", c.ok(t, "token", "create", "prometheus", "--principal", "prometheus"))
	writeIn(t, dir, "loggia-ca.crt", c.ok(t, "operator", "ca", "export"))
	writeIn(t, dir, "alerts.yml", repositoryFile(t, "monitoring/alerts.yml"))
	target := func(region string) string { return strings.TrimPrefix(c.address(region), "https://") }
	config := strings.NewReplacer("15s", "1s", "127.0.0.1:7443", target("a"), "127.0.0.1:7445", target("b"),
		"127.0.0.1:7447", target("c")).Replace(repositoryFile(t, "monitoring/prometheus.yml"))
	cmd := prometheusCommand(t, "prometheus", "--config.file", writeIn(t, dir, "prometheus.yml", config),
		"--storage.tsdb.path", filepath.Join(dir, "data"), "--web.listen-address", address, "--log.level", "warn")
	cmd.Stderr = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // killed with the test's context
	return address
}

// hasSamples fails unless the query returns at least one number.
func hasSamples(address, query string) error {
	client := http.Client{Timeout: waitTimeout}
	response, err := client.PostForm("http://"+address+"/api/v1/query", url.Values{"query": {query}})
	if err != nil {
		return err
	}
	defer response.Body.Close()
	type sample struct{ Value [2]any }
	var body struct {
		Error string
		Data  struct{ Result []sample }
	}
	if err := json.NewDecoder(response.Body).Decode(&body); err != nil {
		return err
	}
	if !slices.ContainsFunc(body.Data.Result, func(s sample) bool { return s.Value[1] != "NaN" }) {
		return fmt.Errorf("no data: %+v", body)
	}
	return nil
}

func TestMonitoringWithPrometheus(t *testing.T) {
	t.Parallel()
	c := startDev(t, "a,b,c")
	address := startPrometheus(t, c)
	expect := func(query string) {
		t.Helper()
		eventually(t, query, func() error { return hasSamples(address, query) })
	}
	call := func(method, path, body string) {
		t.Helper()
		if a := c.sendRequest(t, method, c.address("a")+path, c.vars["LOGGIA_TOKEN"], []byte(body)); a.status != http.StatusOK {
			t.Fatalf("%s %s: %d %s", method, path, a.status, a.body)
		}
	}
	const version = "/v1/galleries/g/images/i/versions/1.0.0"
	c.ok(t, "publish", image(t, filepath.Join(c.dir, "disk.raw"), 32, 1), "g/i/1.0.0")
	expect(`sum(loggia_has_leader) == 3 and sum(loggia_leader) == 1`)
	c.ok(t, "pull", "g/i/1.0.0", "-o", filepath.Join(c.dir, "pulled.raw"))

	// The limit keeps a transfer running for the rest of the test.
	call("PUT", "/v1/limits", `{"to":"b","rate":"250kB/s"}`)
	call("PATCH", version, `{"targetRegions":[{"name":"a"},{"name":"b"}]}`)
	expect(`loggia_replicas_incomplete{region="b",state="pending"} == 1`)

	// The promtool tests invent their series, and an "or" can hide a missing one, so check every selector.
	board := repositoryFile(t, "monitoring/dashboard.json")
	onlyWithFaults := []string{"loggia_problems", "loggia_version_fault", "loggia_link_unneeded"}
	selectors := regexp.MustCompile(`loggia_\w+(\{[^}$]*\})?`)
	for _, selector := range selectors.FindAllString(repositoryFile(t, "monitoring/alerts.yml")+board, -1) {
		name, _, _ := strings.Cut(selector, "{")
		if !strings.HasPrefix(name, "loggia_backup_") && !slices.Contains(onlyWithFaults, name) {
			expect(selector)
		} else if !strings.Contains(repositoryFile(t, "docs/reference/metrics.md"), "`"+name) {
			t.Errorf("%s is not a metric", selector) // a healthy cluster without scheduled backups has no such series
		}
	}
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	if err := json.Unmarshal([]byte(board), &dashboard); err != nil || len(dashboard.Panels) == 0 {
		t.Fatalf("the dashboard has no panels: %v", err)
	}
	variables := strings.NewReplacer("$job", "loggia", "$__rate_interval", "5m")
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			expect(variables.Replace(target.Expr))
		}
	}

	call("POST", version+"/pause", `{}`)
	expect(`loggia_replicas_incomplete{region="b",state="paused"} == 1`)
	expect(`absent(ALERTS{alertname!~"Loggia(Store|DataDisk)NearlyFull", kind!="store"})`) // those depend on this machine's disk
	c.proc.stop(t)
	expect(`ALERTS{alertname="LoggiaClusterDown"}`)
}
