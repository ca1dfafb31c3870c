package e2e

import (
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	v1 "loggia/api/v1"
)

// TestAdministration runs the less frequent commands on one node. The full tests cover their features in depth.
func TestAdministration(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := startServersWith(t, []string{"a"}, nil, "activity: {destinations: [{name: siem, file: "+dir+"/events}]}\n")
	s.bootstrap(t)
	s.ok(t, "publish", image(t, filepath.Join(dir, "raw"), 2, 1), "prod/db/1.0.0")
	file := func(t *testing.T, text string) string {
		path := filepath.Join(t.TempDir(), "input.yaml")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}

	t.Run("apply and export", func(t *testing.T) {
		s.says(t, "gallery create lab --tag team=web", 0)
		s.says(t, "image create lab/web", 0)
		apply := "apply -f " + file(t, s.ok(t, "export", "lab"))
		s.says(t, apply+" --dry-run --exit-code --subscription default", 0, "No changes")
		s.says(t, "image delete lab/web", 0)
		s.says(t, "image create lab/extra", 0)
		s.says(t, "gallery update lab --tag team=data", 0)
		s.says(t, apply+" --exit-code", 2, "needs --dry-run")
		s.says(t, apply+" --resource-group other", 2, "in the file instead")
		s.says(t, apply+" --dry-run --exit-code -o json", 1, "lab/web", "differs")
		s.says(t, apply+" --prune", 0, "1 to create, 1 to update, 1 to delete", "Applied.")
		s.says(t, apply+" --prune --dry-run --exit-code", 0, "No changes")
		s.says(t, "export lab -o json", 0, `"team": "web"`)
		s.says(t, "image list lab", 0, "web")
	})
	t.Run("an unattended apply keeps protections", func(t *testing.T) {
		protect := "apply -f " + file(t, "galleries: {guarded: {softDelete: true}}")
		omit := "apply -f " + file(t, "galleries: {guarded: {description: edited}}")
		for _, consent := range []string{" --yes", " --prune"} {
			s.says(t, protect, 0)
			s.says(t, omit+" --dry-run", 0, "needs --yes or --prune")
			s.says(t, omit, 5, "softDelete of gallery guarded", "--yes or --prune")
			s.says(t, protect+" --dry-run --exit-code", 0, "No changes")
			s.says(t, omit+consent, 0, "Applied.")
		}
	})
	t.Run("misspelled exceptions", func(t *testing.T) {
		const create = "acl role create careful --actions * --not-actions "
		s.says(t, create+"galleries/delete", 2, "has no provider")
		s.says(t, create+"Microsoft.Compute/galleries/image/delete", 2, "matches no action")
		s.says(t, create+"Microsoft.Network/virtualNetworks/delete", 0)
	})
	t.Run("apply to another subscription", func(t *testing.T) {
		s.says(t, "acl subscription create copies", 0)
		for _, declared := range []string{"default", "3f2b8c1e-5d4a-4b6f-9c7e-1a2b3c4d5e6f"} {
			apply := "apply -f " + file(t, "{subscription: "+declared+", galleries: {copied: }}")
			s.says(t, apply+" --subscription copies --prune", 2, "omit --prune")
			s.says(t, apply+" --subscription copies", 0, "overrides")
		}
		s.says(t, "gallery show copied", 3)
		apply := "apply -f " + file(t, "{subscription: copies, galleries: {copied: }}")
		s.says(t, apply+" --subscription copies --prune", 0, "No changes")
		s.says(t, apply+" --subscription=", 2, "--subscription is empty")
	})
	t.Run("names with slashes", func(t *testing.T) {
		s.says(t, "gallery delete prod/images/db/versions/1.0.0", 2)
		s.says(t, "host delete ../galleries/prod", 2)
		s.says(t, "apply -f "+file(t, "principals: {/staff/ops: {kind: Group}}"), 0)
		s.says(t, "acl principal delete /staff/ops", 0)
	})
	t.Run("deployments", func(t *testing.T) {
		const deploy = "deploy -g templates -f ../../docs/examples/templates/gallery.json"
		named := deploy + " -p " + file(t, `{"parameters": {"galleryName": {"value": "golden"}}}`)
		s.says(t, deploy+" -p nope=1", 2, "nope")
		s.says(t, named, 3, "loggia resource-group create")
		s.says(t, "resource-group create templates", 0)
		s.says(t, named, 0, "galleries/golden")
		s.says(t, deploy, 2, "galleryName")
		s.says(t, named+" -p stage=production --what-if", 0, `"test" -> "production"`)
		s.says(t, named+` -p images=["debian"] --mode Complete`, 0, "images/alpine")
		s.says(t, "deployment list -g templates", 0, "gallery", "Succeeded")
		s.says(t, "deployment show gallery -g templates", 0, "galleries/golden")
		s.says(t, "deployment delete gallery -g templates", 0)
		s.says(t, "deployment show gallery -g templates", 3)
		s.says(t, "resource-group delete templates --recursive --dry-run", 0)
		s.says(t, "gallery show golden", 0, "templates")
	})
	t.Run("activity", func(t *testing.T) {
		s.says(t, "activity export create audit --destination siem --category Typo", 2, "Typo")
		s.says(t, "activity export create audit --destination siem --category Security", 0, "audit siem Security")
		s.says(t, "activity export list", 0, "audit siem Security")
		s.says(t, "activity export delete audit", 0)
		s.says(t, "activity export delete audit", 3, "no such export")
		s.says(t, "activity prod --since 2020-01-01", 0, "prod/db/1.0.0")
		s.says(t, "activity --since soon", 2, "soon")
		s.says(t, "activity prod --since 1h --wide", 0, "galleries/images/versions/write")
		s.says(t, "activity verify", 0)
	})
	t.Run("quotas and cost", func(t *testing.T) {
		s.says(t, "quota set Galleries 77 --region a", 0)
		s.says(t, "quota set Galleries many", 2, "many")
		s.says(t, "quota list", 0, "Galleries", "77")
		s.says(t, "usage --region a", 0, "77")
		s.says(t, "quota remove Galleries --region a", 0)
		s.says(t, "price set "+file(t, "{currency: EUR, storage: [{class: Standard_LRS, price: 0.05}], egress: [{price: 0.02}]}"), 0)
		s.says(t, "price list", 0, "EUR", "0.05", "0.02")
		s.says(t, "cost -o csv", 0, "prod", "EUR")
	})
	t.Run("hosts", func(t *testing.T) {
		s.says(t, "host add berlin --scope prod --label site=north", 0)
		s.says(t, "host update berlin", 2)
		s.says(t, "host update berlin --label ring=canary --remove-label site --scope prod/db", 0)
		if h := read[v1.Host](t, s.user, "host", "show", "berlin"); fmt.Sprint(h.Labels, h.Scope) != "map[ring:canary] [prod/db]" {
			t.Errorf("the host is %+v", h)
		}
	})
	t.Run("regions and stores", func(t *testing.T) {
		s.says(t, "region list", 0, "REGION", " a ")
		s.says(t, "region show a", 0, "main")
		s.says(t, "region drain a --to nowhere", 3, "nowhere")
		s.says(t, "operator gc --region a --dry-run", 0, "main")
		s.says(t, "operator gc status", 0, "main")
		s.says(t, "scrub --region a --quick", 0)
	})
	t.Run("the files of a feed", func(t *testing.T) {
		s.says(t, "feed create golden --gallery prod", 0)
		var feed v1.Feed
		eventually(t, "the digests", func() error {
			if feed = read[v1.Feed](t, s.user, "feed", "show", "golden"); feed.PendingVersions > 0 {
				return fmt.Errorf("%+v", feed)
			}
			return nil
		})
		b, root := (&provider{ca: s.vars["LOGGIA_CACERT"]}).browser(t), feed.FilesURL+"/"+feed.Secret+"/"
		disk, err := b.Get(root + "db/db-latest.qcow2")
		if err != nil {
			t.Fatal(err)
		}
		defer disk.Body.Close()
		content, err := io.ReadAll(disk.Body)
		if err != nil {
			t.Fatal(err)
		}
		sum := fmt.Sprintf("%x", sha256.Sum256(content))
		wantTexts(t, visit(t, b, root), "db/")
		wantTexts(t, visit(t, b, root+"db/"), "db-1.0.0.qcow2")
		wantTexts(t, visit(t, b, root+"db/SHA256SUMS"), sum+" db-1.0.0.qcow2")
		wantTexts(t, visit(t, b, root+"db/db-latest.qcow2.sha256"), sum+" db-latest.qcow2")
		for _, path := range []string{"other/", "db/db-9.0.0.qcow2", "db/db-1.0.0.iso", "db/notes.txt"} {
			response, err := b.Get(root + path)
			if err != nil {
				t.Fatal(err)
			}
			response.Body.Close()
			if response.StatusCode != http.StatusNotFound {
				t.Errorf("%s: %s", path, response.Status)
			}
		}
	})
	t.Run("a user's login", func(t *testing.T) {
		p := newProvider(t)
		bob := user{environment(t.TempDir(), "LOGGIA_ADDRESS="+s.address("a"), "LOGGIA_CACERT="+s.vars["LOGGIA_CACERT"])}
		bob.says(t, "login", 3, "no matching OIDC provider")
		s.ok(t, "acl", "issuer", "add", "corp", "--url", p.url, "--client-id", "loggia-cli", "--issuer-ca", p.ca, "--auto-create")
		if code, said := p.byBrowser(t, bob, "bob"); code != 0 {
			t.Fatalf("exit %d: %s", code, said)
		}
		bob.says(t, "whoami", 0, "User")
		bob.says(t, "logout", 0)
		bob.says(t, "whoami", 4, "no bearer token")
	})
}
