package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	v1 "loggia/api/v1"
)

func TestOperatorTokenFromADataDirectory(t *testing.T) {
	t.Parallel()
	s := startServers(t, []string{"a", "b", "c"}, nil)
	s.awaitVoters(t)
	data := func(region string) string { return filepath.Join(s.home(region), "node") }
	local := s.with("LOGGIA_TOKEN=").with("LOGGIA_ADDRESS=")
	issue := func(region string, more ...string) (user, v1.Token) {
		token := read[v1.Token](t, local, append([]string{"operator", "issue-token", "--data", data(region)}, more...)...)
		return s.with("LOGGIA_TOKEN=" + token.Secret).with("LOGGIA_ADDRESS=" + s.address("b")), token
	}
	s.fails(t, 5, []string{"the last operator token", "token create"}, "token", "delete", "admin")

	s.daemons["a"].stop(t)
	for _, region := range []string{"b", "c"} { // one leads, and one follows
		u, token := issue(region, "--name", "from-"+region, "--ttl", "2d")
		wantTexts(t, u.run(t, "whoami").out, "Operator")
		if life := token.Expires.Sub(token.Created).Round(time.Hour); life != 48*time.Hour {
			t.Errorf("the token lasts %v", life)
		}
	}
	local.fails(t, 8, []string{"does not respond", "--address"}, "operator", "issue-token", "--data", data("a"))
	local.fails(t, 2, []string{"node.json"}, "operator", "issue-token", "--data", t.TempDir())
	local.fails(t, 2, []string{"name"}, "operator", "issue-token", "--data", data("b"), "--name", strings.Repeat("n", 999))
	u, token := issue("a", "--address", s.address("b"))
	wantTexts(t, u.run(t, "activity", "-o", "json").out, "operator token issued from the data directory of")
	if r := u.run(t, "token", "delete", "from-b"); r.code != 0 || r.err != "" {
		t.Errorf("deleting a spare token: %+v", r)
	}
	if r := s.sendRequest(t, "POST", s.address("b")+"/peer/v1/operator-token", token.Secret, []byte("{}")); !strings.Contains(strings.ToLower(r.body), "notfound") {
		t.Errorf("the route is open to a client: %+v", r)
	}

	remove := []string{"members", "remove", strings.TrimPrefix(s.address("a"), "https://"), "--force"}
	u.fails(t, 5, []string{`"admin-local", which you are using`, "token create"}, remove...)
	created := u.run(t, "token", "create", "successor")
	wantTexts(t, created.err, "operator token, which has all rights")
	successor := u.with("LOGGIA_TOKEN=" + strings.TrimSpace(created.out))
	wantTexts(t, successor.run(t, remove...).err, `ends operator token "admin"`, `ends operator token "admin-local"`)
	u.fails(t, 4, nil, "token", "list")
	s.at("b").fails(t, 4, nil, "token", "list")
	for _, region := range []string{"b", "c"} {
		local.fails(t, 4, []string{"use the data directory of"}, "operator", "issue-token", "--data", data("a"), "--address", s.address(region))
	}
	wantTexts(t, successor.run(t, "token", "delete", "successor").err, "the last remaining operator token expires")
}

func TestRecoveryLeavesAWorkingToken(t *testing.T) {
	t.Parallel()
	s := startServers(t, []string{"a"}, nil)
	data := filepath.Join(s.home("a"), "node")
	for _, revoked := range []bool{false, true} {
		if revoked {
			s.ok(t, "token", "create", "spare")
			s.ok(t, "token", "delete", "admin")
		}
		s.daemons["a"].stop(t)
		s.ok(t, "operator", "recover", "--data", data, "--yes")
		text, err := os.ReadFile(filepath.Join(data, "admin.token"))
		token := strings.TrimSpace(string(text))
		if err != nil || revoked == (token == s.vars["LOGGIA_TOKEN"]) {
			t.Fatalf("the file must change only for a revoked token; revoked: %t, %v", revoked, err)
		}
		s.begin("a")
		s.with("LOGGIA_TOKEN="+token).awaitText(t, "Operator", "whoami")
	}
}

func TestRefusedPublishLeavesNoGallery(t *testing.T) {
	t.Parallel()
	c := startDev(t, "west")
	disk := image(t, filepath.Join(t.TempDir(), "raw"), 1, 1)
	c.ok(t, "publish", disk, "old/os/1.0.0")
	for _, line := range []string{
		"publish " + disk + " NAME/1.0.0 --regions west=1=Standard_ZRS",
		"publish " + disk + " NAME/1.0.0 --base old/os/1.0",
		"import ftp://127.0.0.1/disk NAME/1.0.0",
		"import http://127.0.0.1/disk NAME/1.0.0 --regions west=1=Standard_ZRS",
		"mirror create NAME --url http://127.0.0.1/disk --location mars",
		"version copy old/os/1.0.0 NAME/1.0.0 --regions west=1=Standard_ZRS",
		"mirror create NAME --url ftp://127.0.0.1/disk",
	} {
		for _, name := range []string{"new/os", "old/new"} {
			if r := c.run(t, strings.Fields(strings.Replace(line, "NAME", name, 1))...); r.code != 2 || strings.Contains(r.err, "sage:") || strings.Contains(r.err, "unknown") {
				t.Errorf("%s: %+v", line, r)
			}
			c.fails(t, 3, nil, "image", "show", name)
		}
		c.fails(t, 3, nil, "gallery", "show", "new")
	}
	c.ok(t, "version", "show", "old/os/1.0.0")
}

func TestTablesFollowTheTerminal(t *testing.T) {
	t.Parallel()
	c := startDev(t, "west")
	c.ok(t, "publish", image(t, filepath.Join(t.TempDir(), "raw"), 1, 1), "golden/debian/1.0.0")
	escapes := regexp.MustCompile(`\x1b\[[0-9]*[A-Z]|\r`)
	for _, columns := range []int{50, 80, 200} {
		for _, command := range []string{"version list golden/debian", "status golden/debian/1.0.0", "wait golden/debian/1.0.0", "members", "token list"} {
			screen := escapes.ReplaceAllString(c.atTerminalOf(t, columns, command, "", 0), "")
			for line := range strings.Lines(screen) {
				if utf8.RuneCountInString(line) > columns+1 || columns == 200 && strings.HasPrefix(line, "    ") {
					t.Errorf("%s in %d columns:\n%s", command, columns, screen)
				}
			}
		}
	}
}
