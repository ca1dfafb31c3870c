//go:build full

package e2e

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const importingTemplate = `{
  "parameters": {"url": {"type": "secureString"}},
  "resources": [
    {"type": "Microsoft.Compute/snapshots", "apiVersion": "2023-04-02", "name": "base", "location": "[resourceGroup().location]",
     "properties": {"creationData": {"createOption": "Import", "sourceUri": "[parameters('url')]"}}},
    {"type": "Microsoft.Compute/galleries", "apiVersion": "2023-07-03", "name": "after", "location": "[resourceGroup().location]",
     "dependsOn": ["base"]}
  ]
}`

// serveImport serves a disk once release is closed, and writes a template that imports it.
func serveImport(t *testing.T, release <-chan struct{}) (origin, template string) {
	dir := t.TempDir()
	disk := image(t, filepath.Join(dir, "disk.raw"), 4, 1)
	source := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-release:
			http.ServeFile(w, r, disk)
		case <-r.Context().Done():
		}
	}))
	t.Cleanup(source.Close)
	template = filepath.Join(dir, "import.json")
	if err := os.WriteFile(template, []byte(importingTemplate), 0o600); err != nil {
		t.Fatal(err)
	}
	return source.URL, template
}

func TestDeployCommand(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	close(release)
	origin, template := serveImport(t, release)
	c := startDev(t, "a", "--imports-allow", origin)
	const example = "../../docs/examples/templates/gallery.json"
	c.fails(t, 2, []string{"--parameters", "nope"}, "deploy", "-f", example, "-p", "nope=1")
	c.fails(t, 2, []string{"parameters.galleryName"}, "deploy", "-f", example)
	const subscription = "../../docs/examples/templates/subscription.json"
	c.fails(t, 2, []string{"add --subscription-scope"}, "deploy", "-f", subscription, "-p", "team=web")
	c.fails(t, 2, []string{"exclude each other"}, "deployment", "list", "--subscription-scope", "-g", "web")
	ignored := filepath.Join(t.TempDir(), "ignored.json")
	if err := os.WriteFile(ignored, []byte(`{"resources": [], "asserts": {}}`), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, command := range []string{"deploy -f " + ignored, "deploy --what-if -f " + ignored, "deployment show ignored"} {
		out, err := c.command(strings.Fields(command)...).CombinedOutput()
		if err != nil || strings.Count(string(out), "warning: template: Loggia does not support 'asserts'") != 1 {
			t.Errorf("%s: want one warning, got %v and\n%s", command, err, out)
		}
	}
	for _, step := range [][2]string{
		{"deploy --subscription-scope -f " + subscription + " -p team=web", "galleries/web"},
		{"deployment show subscription --subscription-scope", "resourceGroups/web"},
		{"deployment list --subscription-scope", "Succeeded"},
		{"deploy -f " + template + " -p url=" + origin + "/disk.raw", "galleries/after"},
		{"deploy -f " + example + " -p galleryName=g", "uniqueName"},
		{"deploy -f " + example + " -p galleryName=g -p stage=production --what-if", `"test" -> "production"`},
		{"deploy -f " + example + ` -p galleryName=g -p images=["debian"] --mode Complete`, "galleries/g/images/alpine"},
		{"deployment list", "Complete"},
	} {
		if out := c.ok(t, strings.Fields(step[0])...); !strings.Contains(out, step[1]) {
			t.Errorf("%s: missing %q in\n%s", step[0], step[1], out)
		}
	}
}

func TestDeploymentSurvivesTheLeader(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	origin, template := serveImport(t, release)
	s := startServersWith(t, []string{"a", "b", "c"}, nil, "imports: {allow: ['"+origin+"'], networks: ['127.0.0.0/8']}\n")
	s.awaitVoters(t)
	leader := s.leader(t, "a")
	survivor := s.at(map[string]string{"a": "b", "b": "c", "c": "a"}[leader])
	shows := func(text string) {
		eventually(t, "the deployment to show "+text, func() error {
			out, _ := survivor.command("deployment", "show", "import").CombinedOutput()
			if !strings.Contains(strings.Join(strings.Fields(string(out)), " "), text) {
				return errors.New(string(out))
			}
			return nil
		})
	}
	survivor.ok(t, "resource-group", "create", "default")
	survivor.ok(t, "deploy", "-f", template, "-p", "url="+origin+"/disk.raw?sig=hunter2", "--no-wait")
	shows("snapshots/base Running")
	s.daemons[leader].kill(t)
	close(release)
	shows("galleries/after Succeeded Deployment import Succeeded")
	for region, d := range s.daemons {
		if log, err := os.ReadFile(d.log); err != nil || strings.Contains(string(log), "hunter2") {
			t.Errorf("the log of %s is unreadable or holds the secure parameter: %v", region, err)
		}
	}
}
