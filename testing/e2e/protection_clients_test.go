//go:build clients

package e2e

import (
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"loggia/testing/harness/seeded"
)

// TestClientsProtection uses locks, soft delete and the activity log through the unmodified Azure CLI.
func TestClientsProtection(t *testing.T) {
	dir := t.TempDir()
	s := &stage{dir: dir, servers: startServersWith(t, []string{"a"}, nil,
		"activity: {destinations: [{name: audit, file: "+dir+"/audit.jsonl}]}\n")}
	s.bootstrap(t)
	s.env = append(os.Environ(), "AZURE_CONFIG_DIR="+dir, "AZURE_CORE_COLLECT_TELEMETRY=no", "REQUESTS_CA_BUNDLE="+s.vars["LOGGIA_CACERT"])
	offline := httptest.NewServer(http.NotFoundHandler()) // keeps az's update check on this machine
	defer offline.Close()
	s.env = append(s.env, "https_proxy="+offline.URL, "http_proxy="+offline.URL, "no_proxy=127.0.0.1")
	s.ok(t, "publish", image(t, dir+"/disk.raw", 2, seeded.Seed(t)), "g/i/1.0.0")
	group := "/subscriptions/" + s.vars["LOGGIA_SUBSCRIPTION"] + "/resourceGroups/default"
	version := group + "/providers/Microsoft.Compute/galleries/g/images/i/versions/1.0.0"
	const deleteVersion, refused = "sig image-version delete -g default -r g -i i -e 1.0.0", "(ScopeLocked)"
	for _, step := range [][2]string{
		{"cloud register -n loggia --endpoint-resource-manager " + s.address("a")},
		{"cloud set -n loggia"},
		{"login --service-principal --tenant adfs -u " + s.vars["LOGGIA_CLIENT_ID"] + " --password=" + s.vars["LOGGIA_CLIENT_SECRET"]},
		{`monitor diagnostic-settings subscription create -n d --logs [{"category":"Administrative","enabled":true}] ` +
			"--storage-account " + group + "/providers/Microsoft.Storage/storageAccounts/audit", "storageAccounts/audit"},
		{"lock create -n keep -t CanNotDelete -g default --resource g --resource-type Microsoft.Compute/galleries", "g/providers"},
		{"sig update -g default -r g --soft-delete true", `"isSoftDeleteEnabled": true`},
		{deleteVersion, refused},
		{"lock delete -n keep -g default --resource g --resource-type Microsoft.Compute/galleries"},
		{deleteVersion},
		{`rest -m put -b {"location":"a","properties":{"restore":true}} -u ` + s.address("a") + version + "?api-version=2024-03-03", version},
		{"lock create -n pin -t ReadOnly --resource " + version, version},
		{"lock list -g default", `"name": "pin"`},
		{"monitor activity-log list --status Failed --resource-id " + version, `"value": "ScopeLocked"`},
		{"monitor activity-log list -g default --select operationName status", "Microsoft.Authorization/locks/delete"},
	} {
		out, err := s.command(t, t.Context(), "az", strings.Fields(step[0])...).CombinedOutput()
		if (err != nil) != (step[1] == refused) || !strings.Contains(string(out), step[1]) {
			t.Errorf("az %s: %v; want %q in:\n%s", step[0], err, step[1], out)
		}
	}
	awaitText(t, dir+"/audit.jsonl", "locks/pin")
}
