package e2e

import (
	"encoding/json"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"loggia/api/v1"
)

// TestReadersPreview runs the previews that need no right to write.
func TestReadersPreview(t *testing.T) {
	t.Parallel()
	c := startDev(t, "west")
	disk := image(t, filepath.Join(t.TempDir(), "raw"), 1, 1)
	c.ok(t, "publish", disk, "g/i/1.0.0")
	c.ok(t, "publish", disk, "g/i/2.0.0")
	c.ok(t, "channel", "set", "g/i/stable", "1.0.0")
	c.ok(t, "acl", "principal", "create", "auditor")
	token := read[v1.Token](t, c.user, "token", "create", "audit", "--principal", "auditor")
	u := c.with("LOGGIA_TOKEN=" + token.Secret)
	commands := map[string]string{
		"version delete g/i/2.0.0":             "latest would fall back to 1.0.0",
		"version revoke g/i/1.0.0":             "without a version on channel stable",
		"retention set g/i --max-versions 1":   "on channel stable",
		"gallery update g --soft-delete=false": "",
		"gallery delete g --recursive":         "g/i/2.0.0",
		"image delete g/i":                     "",
	}
	for command := range commands {
		u.says(t, command+" --dry-run", 4)
	}
	c.ok(t, "acl", "role", "assign", "Reader", "auditor", "--scope", "g")
	for command, text := range commands {
		u.says(t, command+" --dry-run", 0, "you may not make this change", text)
	}
	u.says(t, "version delete g/i/1.0.0 --dry-run", 5, "it is on channel stable")
	u.says(t, "channel delete g/i/stable --dry-run", 4)
}

// TestDryRuns previews commands on a follower, which must not forward them, and then runs them.
func TestDryRuns(t *testing.T) {
	t.Parallel()
	c := startDev(t, "west,east")
	disk := image(t, filepath.Join(t.TempDir(), "raw"), 1, 1)
	c.ok(t, "publish", disk, "g/i/1.0.0", "--regions", "west,east", "--wait", "all")
	c.ok(t, "publish", disk, "g/i/2.0.0", "--regions", "west,east", "--wait", "all")
	c.ok(t, "acl", "tenant", "create", "partner")
	follower := ""
	for _, m := range read[[]v1.Member](t, c.user, "members") {
		if !m.Leader {
			follower = m.Region
		}
	}
	u := c.at(follower)
	writes := func() int {
		return len(strings.Split(u.ok(t, "activity", "--category", "Administrative", "--status", "Succeeded", "--wide"), "\n"))
	}

	for _, step := range []struct {
		command string
		code    int
		text    string
	}{
		{"gallery create lab", 0, "Gallery lab will be created"},
		{"gallery create lab --description tests", 0, `description of gallery lab will be "tests"`},
		{"gallery update lab --add-tag a=b", 0, "The tag a of gallery lab"},
		{"image create lab/x", 0, "Image lab/x will be created"},
		{"feed create pxe --gallery lab --image x", 0, "Feed pxe will serve"},
		{"image delete lab/x", 0, "Feed pxe will be deleted"},
		{"share add g partner", 0, "will be shared with tenant partner"},
		{"share add g nobody", 2, "no subscription or tenant"},
		{"share reset g", 0, "no longer be shared with tenant partner"},
		{"channel set g/i/stable 1.0.0", 0, "channel g/i/stable will be 1.0.0"},
		{"channel rollback g/i/stable", 5, "g/i/stable"},
		{"channel set g/i/stable 2.0.0", 0, "from 1.0.0 to 2.0.0"},
		{"lock create keep g/i", 0, `The lock "keep" will keep everyone from deleting image g/i`},
		{"version delete g/i/1.0.0", 5, `"keep" (CanNotDelete) on image g/i`},
		{"lock delete keep g/i", 0, "will be removed"},
		{"version update g/i/2.0.0 --regions west,east=2", 0, "2 replicas in east instead of 1"},
		{"retention set g/i --max-versions 5", 0, "changes none of today's versions"},
		{"version revoke g/i/1.0.0 --reason bad", 0, "will be revoked"},
		{"version revoke g/i/1.0.0 --undo", 0, "readable again"},
		{"version delete g/i/1.0.0", 0, "no longer roll back to 1.0.0"},
		{"url g/i/2.0.0", 0, "A URL will be created"},
		{"acl principal create ci", 0, `"ci" will be created`},
		{"acl role assign Reader ci --scope g/i/stable", 0, "on channel g/i/stable"},
		{"token create job --principal ci", 0, `Token "job" will be created`},
		{"token delete admin", 5, "the last operator token"},
		{"host join-token --scope g", 0, "A join token will be created"},
		{"limit set 10MB/s --from west --to east", 0, "from west to east"},
		{"gallery delete g --recursive", 0, "Channel g/i/stable will be deleted"},
	} {
		before := writes()
		if r := u.says(t, step.command+" --dry-run", step.code, step.text); strings.Contains(r.out, "loggia-") {
			t.Errorf("%s prints a secret: %s", step.command, r.out)
		}
		if writes() != before {
			t.Fatalf("the dry run of %s is logged as a write", step.command)
		}
		u.says(t, step.command, step.code)
	}

	c.ok(t, "image", "create", "lab/y")
	group, _, _ := strings.Cut(read[v1.Gallery](t, u, "gallery", "show", "lab").ID, "/providers/")
	for _, test := range []struct {
		write  v1.DryRunWrite
		status int
		text   string
	}{
		{v1.DryRunWrite{Method: "PUT", Path: "/v1/galleries/lab/images/y/versions/1.0.0/file?regions=west,east"}, 200, "in west and east"},
		{v1.DryRunWrite{Method: "DELETE", Path: group + "?api-version=2021-04-01"}, 400, "has no dry run"},
	} {
		body, _ := json.Marshal(test.write)
		got := c.sendRequest(t, http.MethodPost, c.address(follower)+"/v1/dry-runs", c.value("LOGGIA_TOKEN"), body)
		if got.status != test.status || !strings.Contains(got.body, test.text) {
			t.Errorf("%s: got %d %s", test.write.Path, got.status, got.body)
		}
	}
	if got := read[[]v1.Version](t, u, "version", "list", "lab/y"); len(got) > 0 {
		t.Errorf("the dry run of an upload has created %+v", got)
	}
}
