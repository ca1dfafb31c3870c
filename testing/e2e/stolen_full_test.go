//go:build full

package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "loggia/api/v1"
)

// stolenPage hands out the commands of docs/operations/stolen.md, and fails the test if any are left.
type stolenPage struct {
	t      *testing.T
	s      *servers
	dir    string
	blocks []string
}

func readStolenPage(t *testing.T, s *servers) *stolenPage {
	p := &stolenPage{t: t, s: s, dir: t.TempDir()}
	for _, match := range fencedBlock.FindAllStringSubmatch(repositoryFile(t, "docs/operations/stolen.md"), -1) {
		p.blocks = append(p.blocks, match[3])
	}
	left := len(p.blocks)
	t.Cleanup(func() {
		if unused := slices.IndexFunc(p.blocks, func(b string) bool { return b != "" }); !t.Failed() && (left == 0 || unused >= 0) {
			t.Errorf("these commands of the page were not run: %q", p.blocks)
		}
	})
	return p
}

// take returns the first block that has a text.
func (p *stolenPage) take(text string) (block string) {
	i := slices.IndexFunc(p.blocks, func(b string) bool { return strings.Contains(b, text) })
	if i < 0 {
		p.t.Fatalf("the page has no more commands with %q", text)
	}
	block, p.blocks[i] = p.blocks[i], ""
	return block
}

// run runs commands on the machine of a region.
func (p *stolenPage) run(u user, region, block string) string {
	p.t.Helper()
	paths := strings.NewReplacer("/var/lib/loggia", p.s.dataDir(region), "/etc/loggia/loggia.yaml", p.s.conf[region],
		"/backup/", p.dir+"/", "east", region, "2026-12-01", "1d")
	return runScript(p.t, u, p.dir, paths.Replace(block))
}

// loot is what a thief has got from a node's disk, or has created with it.
type loot struct {
	dir, backup              string
	secret                   string // of the cluster, in base64
	tokens                   map[string]string
	urls                     map[string]string
	nodeJoinToken, hostToken string
}

func steal(t *testing.T, s *servers, region, backup string) loot {
	l := loot{backup: backup, tokens: map[string]string{"admin.token": s.vars["LOGGIA_TOKEN"], "login": s.loginAt(t, s.address("a"))}}
	l.tokens["issued token"] = strings.TrimSpace(s.ok(t, "operator", "issue-token", "--data", s.dataDir(region)))
	snapshot := "/subscriptions/" + s.vars["LOGGIA_SUBSCRIPTION"] + "/resourceGroups/default/providers/Microsoft.Compute/snapshots/s"
	grant := newARM(t, &s.cluster, "a").want(200, "", "POST", snapshot+"/beginGetAccess", `{"access":"Read","durationInSeconds":3600}`)
	l.urls = map[string]string{
		"download URL": strings.TrimSpace(s.with("LOGGIA_TOKEN="+l.tokens["login"]).ok(t, "url", "g/i/1.0.0")),
		"SAS URL":      grant.at("accessSAS").(string),
		"feed":         s.awaitFeed(t, "a", "private").SimplestreamsURL + "/streams/v1/index.json",
	}
	for name, url := range l.urls {
		if got := s.sendRequest(t, "GET", url, "", nil); got.status != 200 {
			t.Fatalf("the %s does not work to begin with: %d", name, got.status)
		}
	}
	l.nodeJoinToken = strings.TrimSpace(s.ok(t, "members", "join-token", "--region", region))
	l.hostToken = s.ok(t, "host", "join-token", "--scope", "g")
	s.ok(t, "operator", "backup", backup)

	s.daemons[region].kill(t)
	l.dir = filepath.Join(t.TempDir(), "stolen")
	var identity struct{ Secret string }
	if err := json.Unmarshal([]byte(loadText(t, filepath.Join(s.dataDir(region), "node.json"))), &identity); err != nil {
		t.Fatal(err)
	}
	l.secret = identity.Secret
	if err := os.Rename(s.dataDir(region), l.dir); err != nil {
		t.Fatal(err)
	}
	return l
}

// checkUseless tries each secret against a cluster that has the regions a and b at their old addresses.
func (l loot) checkUseless(t *testing.T, s *servers, downloadsHeld bool) {
	t.Helper()
	for name, token := range l.tokens {
		t.Log("trying the", name)
		s.with("LOGGIA_TOKEN="+token).fails(t, 4, nil, "pull", "g/i/1.0.0", "-o", filepath.Join(t.TempDir(), "disk"))
		s.with("LOGGIA_TOKEN="+token).fails(t, 4, nil, "gallery", "create", "thief")
	}
	for name, url := range l.urls {
		if got := s.sendRequest(t, "GET", url, "", nil); got.status/100 != 4 && !(downloadsHeld && got.status == 503) {
			t.Errorf("the %s responds with %d", name, got.status)
		}
	}
	writeIn(t, l.dir, "listen", strings.TrimPrefix(s.address("b"), "https://")) // the command asks this node
	if r := s.run(t, "operator", "issue-token", "--data", l.dir); r.code == 0 {
		t.Error("the old directory issues a token")
	}
	dir := t.TempDir()
	if r := (user{environment(dir)}).run(t, "agent", "join", "--token-file", writeIn(t, dir, "token", l.hostToken), "--name", "thief",
		"--follow", "g/*/stable", "--config", filepath.Join(dir, "host.yaml"), "--driver", "directory", "--set", "path=images"); r.code == 0 {
		t.Error("a host joins with the old token")
	}
	config := writeIn(t, dir, "loggia.yaml", fmt.Sprintf("data: %s/node\nregion: c\nlisten: %s\ngossip: {listen: '%s'}\n"+
		"cluster: {join: ['%s'], token: %s}\nstores: [{name: main, kind: filesystem, path: %[1]s}]\n",
		dir, port(t), port(t), strings.TrimPrefix(s.address("a"), "https://"), l.nodeJoinToken))
	if code, log := start(t, filepath.Join(dir, "log"), "server", "--config", config).ended(t); code == 0 || !strings.Contains(log, "token") {
		t.Errorf("a node with the old join token: exit %d\n%s", code, log)
	}
}

// checkGoneFrom asserts that no file below some paths has the old cluster secret.
func (l loot) checkGoneFrom(t *testing.T, paths ...string) {
	t.Helper()
	for _, root := range paths {
		if err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, _ error) error {
			if content, _ := os.ReadFile(path); bytes.Contains(content, []byte(l.secret)) {
				return fmt.Errorf("%s has the old secret", path)
			}
			return nil
		}); err != nil {
			t.Error(err)
		}
	}
}

func (s *servers) storedPacks(t *testing.T) map[string]bool {
	packs := map[string]bool{}
	for _, region := range s.regions {
		for path := range strings.Lines(bashIn(t, s.store(region), `find "$PWD" -type f -size +64k`)) {
			packs[path] = true
		}
	}
	return packs
}

// TestStolenPage loses the node of region c, whose store survives, and follows the page. One agent is of release 0.9.0.
func TestStolenPage(t *testing.T) {
	t.Parallel()
	released := buildRelease(t, "2ed26e89")
	for _, way := range []string{"recover", "restore"} {
		t.Run(way, func(t *testing.T) { followStolenPage(t, way, released) })
	}
}

func followStolenPage(t *testing.T, way, releasedAgent string) {
	s, dir := startServers(t, []string{"a", "b", "c"}, nil), t.TempDir()
	page := readStolenPage(t, s)
	s.vars["LOGGIA_CACERT"] = writeIn(t, dir, "old.crt", loadText(t, s.vars["LOGGIA_CACERT"]))
	s.user = s.with("LOGGIA_CACERT=" + s.vars["LOGGIA_CACERT"])
	s.bootstrap(t)
	disks := map[string]string{}
	publish := func(u user, version string, flags ...string) {
		disks[version] = image(t, filepath.Join(dir, fmt.Sprint("disk", len(disks))), 2, uint64(len(disks)+1))
		u.ok(t, append([]string{"publish", disks[version], version, "--regions", "a,b,c", "--wait", "all"}, flags...)...)
	}
	s.ok(t, "encryption-set", "create", "prod")
	publish(s.user, "g/i/1.0.0")
	publish(s.user, "g/secret/1.0.0", "--encryption-set", "prod")
	s.ok(t, "upload", disks["g/i/1.0.0"], "--name", "s")
	s.ok(t, "channel", "set", "g/i/stable", "1.0.0")
	s.ok(t, "feed", "create", "private", "--gallery", "g")
	s.ok(t, "acl", "principal", "create", "alice")
	s.ok(t, "acl", "role", "assign", "Reader", "alice", "--scope", "g")
	hostFiles := map[string]string{}
	for region, program := range map[string]string{"b": releasedAgent, "c": loggia} {
		config := s.at(region).hostFile(t, dir, "host-"+region)
		hostFiles[config] = loadText(t, config)
		startProgram(t, program, filepath.Join(filepath.Dir(config), "log"), "agent", "--config", config)
	}
	s.awaitReadyHosts(t, 2)

	s.ok(t, "token", "create", "alice-laptop")
	page.run(s.user, "a", page.take("principal disable"))
	thief, packs := steal(t, s, "c", filepath.Join(page.dir, "loggia.backup")), s.storedPacks(t)

	// Steps 1 to 3
	s.daemons["b"].stop(t)
	s.daemons["a"].stop(t)
	plan, apply, restore, empty := page.take("--new-secrets\n"), page.take("--yes"), page.take("operator restore"), page.take("mkdir")
	wantTexts(t, page.run(s.user, "a", plan), "admin-local", "2 join tokens", "2 download or SAS URLs", "nothing was changed")
	if way == "restore" {
		page.run(s.user, "a", empty+`mv /var/lib/loggia/encryption.key .`)
		apply = restore + `mv encryption.key /var/lib/loggia`
	}
	wantTexts(t, page.run(s.user, "a", apply), "stores (a/main, b/main, c/main)", "regions (a, b, c)", "sets (prod)", "2 host credentials")

	// Steps 4 and 5
	s.begin("a")
	s.ready(t, "a")
	joinToken := page.take("join-token --region")
	operator := s.with("LOGGIA_TOKEN=", "LOGGIA_TOKEN_FILE="+filepath.Join(s.dataDir("a"), "admin.token"),
		"LOGGIA_CACERT="+filepath.Join(s.dataDir("a"), "ca.crt"))
	page.run(operator, "b", empty)
	for _, region := range []string{"b", "c"} {
		script := strings.ReplaceAll(strings.TrimSpace(joinToken), "east", region) + " >token"
		page.run(s.with("LOGGIA_TOKEN="), "a", script)
		token := "token: " + strings.TrimSpace(loadText(t, filepath.Join(page.dir, "token")))
		writeIn(t, s.home(region), "loggia.yaml", regexp.MustCompile(`token: [^}]*`).ReplaceAllLiteralString(loadText(t, s.conf[region]), token))
		s.begin(region)
		s.ready(t, region)
	}
	thief.checkUseless(t, s, way == "restore") // the clients still trust the old CA

	// Steps 6 to 9
	within(t, 3*time.Minute, "the agents to learn the new CA", func() error {
		if r := operator.run(t, "operator", "ca", "activate", "--dry-run"); r.code != 0 || strings.Contains(r.out+r.err, "host-") {
			return fmt.Errorf("%s%s", r.out, r.err)
		}
		return nil
	})
	page.run(operator, "a", page.take("ca activate"))
	if r := s.run(t, "status"); !strings.Contains(r.err, "certificate") {
		t.Errorf("a client with only the old CA: exit %d, %s", r.code, r.err)
	}
	s.vars["LOGGIA_CACERT"] = filepath.Join(page.dir, "new.crt")
	s.user = operator.with("LOGGIA_CACERT=" + s.vars["LOGGIA_CACERT"])
	page.run(s.user, "c", page.take("openssl"))
	page.run(s.user, "a", page.take("encryption-set rotate"))
	wantTexts(t, page.run(s.user, "a", page.take("--since")), "roleAssignments/write", "tokens/write", "hosts/write", "backup")
	wantTexts(t, page.run(s.user, "a", page.take("principal list")), "alice", "host-b", "private")
	page.run(s.user, "a", page.take("takeover"))
	if way == "restore" {
		s.ok(t, "operator", "downloads", "resume")
	}
	thief.checkGoneFrom(t, s.dataDir("a"), s.dataDir("b"), s.dataDir("c"), filepath.Join(page.dir, "new.backup"))
	if now := s.storedPacks(t); len(packs) == 0 || !maps.Equal(now, packs) {
		t.Errorf("images were copied: %v, then %v", packs, now)
	}

	// The old directory and the old backup run, and both reach the store of region c.
	s.user = s.with("LOGGIA_TOKEN_FILE=", "LOGGIA_TOKEN="+strings.TrimSpace(loadText(t, filepath.Join(s.dataDir("a"), "admin.token"))))
	config := writeIn(t, dir, "stolen.yaml", fmt.Sprintf("data: %s\nregion: c\nlisten: %s\ngossip: {listen: '%s'}\ncluster: {join: ['%s']}\n"+
		"stores: [{name: main, kind: filesystem, path: %s, reserve: 1MiB}]\n",
		thief.dir, port(t), port(t), strings.TrimPrefix(s.address("a"), "https://"), s.store("c")))
	start(t, filepath.Join(dir, "stolen.log"), "server", "--config", config)
	restored := s.restoreBeside(t, thief.backup, "c", s.store("c"))
	thief.tokens["restored copy's token"] = restored.vars["LOGGIA_TOKEN"]
	thief.tokens["restored copy's login"] = restored.loginAt(t, restored.address("c"))
	thief.nodeJoinToken = strings.TrimSpace(restored.ok(t, "members", "join-token", "--region", "c"))
	eventually(t, "the problem store-contested", func() error {
		problems := read[v1.Status](t, s.at("c"), "status").Problems
		if !slices.ContainsFunc(problems, func(p v1.Problem) bool { return p.Code == "store-contested" }) {
			return fmt.Errorf("got %+v", problems)
		}
		return nil
	})
	thief.checkUseless(t, s, false)
	for _, region := range s.regions {
		s.daemons[region].kill(t)
	}
	for _, region := range s.regions {
		s.begin(region)
	}
	for _, region := range s.regions {
		s.ready(t, region)
	}

	publish(s.user, "g/i/2.0.0", "--encryption-set", "prod-2")
	s.ok(t, "channel", "set", "g/i/stable", "2.0.0")
	for config, text := range hostFiles {
		awaitContent(t, filepath.Join(filepath.Dir(config), "images", "i-stable.raw"), disks["g/i/2.0.0"])
		if loadText(t, config) != text {
			t.Errorf("%s was edited", config)
		}
	}
	for version, disk := range disks {
		for _, region := range s.regions {
			pulled := filepath.Join(t.TempDir(), "pulled")
			s.at(region).ok(t, "pull", version, "-o", pulled)
			same(t, pulled, disk)
		}
	}
	s.ok(t, "rescue", "pull", "g/i/1.0.0", "--store", s.store("b"), "-o", filepath.Join(dir, "rescued"))
	same(t, filepath.Join(dir, "rescued"), disks["g/i/1.0.0"])
}
