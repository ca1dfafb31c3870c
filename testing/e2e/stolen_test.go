package e2e

import (
	"encoding/json"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// loginAt returns a login of the first owner that the node at an address has issued.
func (s *servers) loginAt(t *testing.T, address string) string {
	t.Helper()
	form := url.Values{"grant_type": {"client_credentials"}, "client_id": {s.vars["LOGGIA_CLIENT_ID"]},
		"client_secret": {s.vars["LOGGIA_CLIENT_SECRET"]}}
	response := s.sendRequest(t, "POST", address+"/adfs/oauth2/token", "", []byte(form.Encode()),
		"Content-Type", "application/x-www-form-urlencoded")
	var login struct {
		Token string `json:"access_token"`
	}
	if err := json.Unmarshal([]byte(response.body), &login); err != nil || login.Token == "" {
		t.Fatalf("log in: %d %s", response.status, response.body)
	}
	return login.Token
}

// dataDir returns the data directory of a region's node.
func (s *servers) dataDir(region string) string { return filepath.Join(s.home(region), "node") }

// restoreBeside restores a backup on a machine of its own, and starts it. The result has that node's address and token.
func (s *servers) restoreBeside(t *testing.T, backup, region, store string) *servers {
	t.Helper()
	other := &servers{cluster: cluster{dir: t.TempDir(), vars: maps.Clone(s.vars)}, t: t, regions: []string{region}, program: loggia,
		conf: map[string]string{}, daemons: map[string]*daemon{}}
	if err := os.Mkdir(other.home(region), 0o700); err != nil {
		t.Fatal(err)
	}
	other.configure(t, region, "bootstrap: true", store, "")
	s.ok(t, "operator", "restore", backup, "--hold-downloads=false", "--config", other.conf[region])
	other.begin(region)
	other.awaitOperatorToken(t, region)
	other.ready(t, region)
	return other
}

func copyDir(t *testing.T, from string) string {
	t.Helper()
	to := filepath.Join(t.TempDir(), "copy")
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
	return to
}

func TestDrillAndNewSecrets(t *testing.T) {
	t.Parallel()
	s := startServers(t, []string{"a"}, nil)
	s.bootstrap(t)
	s.ok(t, "publish", image(t, filepath.Join(t.TempDir(), "disk"), 1, 1), "g/i/1.0.0")
	s.ok(t, "feed", "create", "private", "--gallery", "g")
	backup, login := filepath.Join(t.TempDir(), "backup"), s.loginAt(t, s.address("a"))
	s.ok(t, "operator", "backup", backup)
	s.daemons["a"].stop(t)
	drill := s.restoreBeside(t, backup, "a", copyDir(t, s.store("a")))
	drillLogin := s.loginAt(t, drill.address("a"))
	drill.with("LOGGIA_TOKEN="+drillLogin).ok(t, "token", "list")
	drill.with("LOGGIA_TOKEN="+login).ok(t, "token", "list") // after a real disaster, running jobs keep their logins
	drill.daemons["a"].stop(t)

	identity, recover := filepath.Join(s.dataDir("a"), "node.json"), "operator recover --new-secrets --data "+s.dataDir("a")
	before := loadText(t, identity)
	s.says(t, recover, 0, "these stop working", "operator tokens (admin)", "feeds (private)", "does not hold downloads", "nothing was changed")
	if loadText(t, identity) != before {
		t.Fatal("the plan has changed the node")
	}
	s.begin("a")
	s.ready(t, "a")
	s.with("LOGGIA_TOKEN="+drillLogin).fails(t, 4, nil, "token", "list")
	s.daemons["a"].stop(t)

	s.says(t, recover+" --yes", 0, "these stop working", "cannot replace", "stores (a/main)", "1 client secret", "ca activate")
	s.begin("a")
	s.ready(t, "a")
	s.fails(t, 4, nil, "token", "list")
	s.with("LOGGIA_TOKEN="+login).fails(t, 4, nil, "token", "list")
	s.with("LOGGIA_TOKEN="+s.loginAt(t, s.address("a"))).ok(t, "token", "list")
	operator := s.with("LOGGIA_TOKEN=" + strings.TrimSpace(loadText(t, filepath.Join(s.dataDir("a"), "admin.token"))))
	operator.says(t, "operator ca status", 0, "can pose as the cluster")
	operator.says(t, "activity --wide", 0, "keys/replace", "galleries/write")
}
