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
	"strings"
	"testing"
	"time"
)

// loot is what a thief has got from a node's disk, or has created with it.
type loot struct {
	dir, backup              string
	secret                   string // of the cluster, in base64
	tokens                   map[string]string
	urls                     map[string]string
	nodeJoinToken, hostToken string
}

func steal(t *testing.T, s *servers, region, backup string) loot {
	l := loot{backup: backup, tokens: map[string]string{"admin.token": s.vars["LOGGIA_TOKEN"], "login": s.loginAt(t, s.address("west"))}}
	l.tokens["issued token"] = strings.TrimSpace(s.ok(t, "operator", "issue-token", "--data", s.dataDir(region)))
	snapshot := "/subscriptions/" + s.vars["LOGGIA_SUBSCRIPTION"] + "/resourceGroups/default/providers/Microsoft.Compute/snapshots/s"
	grant := newARM(t, &s.cluster, "west").want(200, "", "POST", snapshot+"/beginGetAccess", `{"access":"Read","durationInSeconds":3600}`)
	l.urls = map[string]string{
		"download URL": strings.TrimSpace(s.with("LOGGIA_TOKEN="+l.tokens["login"]).ok(t, "url", "golden/debian/1.0.0")),
		"SAS URL":      grant.at("accessSAS").(string),
		"feed":         s.awaitFeed(t, "west", "private").SimplestreamsURL + "/streams/v1/index.json",
	}
	for name, url := range l.urls {
		if got := s.sendRequest(t, "GET", url, "", nil); got.status != 200 {
			t.Fatalf("the %s does not work to begin with: %d", name, got.status)
		}
	}
	l.nodeJoinToken = strings.TrimSpace(s.ok(t, "members", "join-token", "--region", region))
	l.hostToken = s.ok(t, "host", "join-token", "--scope", "golden")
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

// checkUseless tries each secret against a cluster that has the regions west and east at their old addresses.
func (l loot) checkUseless(t *testing.T, s *servers, downloadsHeld bool) {
	t.Helper()
	for name, token := range l.tokens {
		t.Log("trying the", name)
		s.with("LOGGIA_TOKEN="+token).fails(t, 4, nil, "pull", "golden/debian/1.0.0", "-o", filepath.Join(t.TempDir(), "disk"))
		s.with("LOGGIA_TOKEN="+token).fails(t, 4, nil, "gallery", "create", "thief")
	}
	for name, url := range l.urls {
		if got := s.sendRequest(t, "GET", url, "", nil); got.status/100 != 4 && !(downloadsHeld && got.status == 503) {
			t.Errorf("the %s responds with %d", name, got.status)
		}
	}
	writeIn(t, l.dir, "listen", strings.TrimPrefix(s.address("east"), "https://")) // the command asks this node
	if r := s.run(t, "operator", "issue-token", "--data", l.dir); r.code == 0 {
		t.Error("the old directory issues a token")
	}
	dir := t.TempDir()
	if r := (user{environment(dir)}).run(t, "agent", "join", "--token-file", writeIn(t, dir, "token", l.hostToken), "--name", "thief",
		"--follow", "golden/*/stable", "--config", filepath.Join(dir, "host.yaml"), "--driver", "directory", "--set", "path=images"); r.code == 0 {
		t.Error("a host joins with the old token")
	}
	config := writeIn(t, dir, "loggia.yaml", fmt.Sprintf("data: %s/node\nregion: south\nlisten: %s\ngossip: {listen: '%s'}\n"+
		"cluster: {join: ['%s'], token: %s}\nstores: [{name: main, kind: filesystem, path: %[1]s}]\n",
		dir, port(t), port(t), strings.TrimPrefix(s.address("west"), "https://"), l.nodeJoinToken))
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

// TestStolenPage loses the node of region south, whose store survives, and follows the page. One agent is of release 0.9.0.
func TestStolenPage(t *testing.T) {
	t.Parallel()
	released := buildRelease(t, "2ed26e89")
	for _, way := range []string{"recover", "restore"} {
		t.Run(way, func(t *testing.T) { followStolenPage(t, way, released) })
	}
}

func followStolenPage(t *testing.T, way, releasedAgent string) {
	in := installByGuide(t, loggia)
	s, page, recovery := in.servers, readManualPage(t, "operations/stolen.md"), readManualPage(t, "operations/recovery.md")
	encryption := readManualPage(t, "operations/encryption.md")
	for _, region := range s.regions {
		in.on(region, encryption.take("openssl rand"))
		in.addSettings(region, encryption.take("key_file: /etc/loggia", "/etc/loggia", s.home(region)))
		in.restart(region)
	}
	s.ok(t, "encryption-set", "create", "prod")
	s.ok(t, "publish", in.newDisk("golden/secret/1.0.0"), "golden/secret/1.0.0", "--regions", "west,east,south", "--encryption-set", "prod")
	s.ok(t, "upload", in.disks["golden/debian/1.0.0"], "--name", "s")
	s.ok(t, "feed", "create", "private", "--gallery", "golden")
	s.ok(t, "acl", "principal", "create", "alice")
	alice := s.with("LOGGIA_TOKEN=" + s.ok(t, "token", "create", "alice-laptop"))
	alice.ok(t, "acl", "role", "assign", "Owner", "alice", "--scope", "/")
	alice.ok(t, "operator", "backup", in.file("alice.backup"))
	alice.ok(t, "gallery", "create", "hidden", "--subscription", "lab")
	alice.ok(t, "host", "add", "lab-host", "--scope", "hidden", "--subscription", "lab")
	alice.ok(t, "feed", "create", "lab-feed", "--gallery", "hidden", "--subscription", "lab")
	direct := writeIn(t, in.work, "berlin-2/host.yaml", s.at("south").ok(t, "host", "add", "berlin-2", "--scope", "golden")+
		"\nstate: state\nimages: [{follow: golden/debian/stable, directory: {path: images}}]\n")
	startProgram(t, releasedAgent, in.file("berlin-2/log"), "agent", "--config", direct)
	hostFiles := map[string]string{direct: loadText(t, direct), in.file("host.yaml"): loadText(t, in.file("host.yaml"))}
	s.awaitReadyHosts(t, 2)

	in.on("west", page.take("principal disable"))
	thief, packs := steal(t, s, "south", in.file("loggia.backup")), s.storedPacks(t)

	// Steps 1 to 3
	s.daemons["east"].stop(t)
	s.daemons["west"].stop(t)
	plan, apply, restore, empty := page.take("--new-secrets\n"), page.take("--yes"), page.take("operator restore"), page.take("mkdir")
	wantTexts(t, in.on("west", plan), "admin-local", "3 join tokens", "2 download or SAS URLs", "golden/ubuntu", "nothing was changed")
	if way == "restore" {
		apply = empty + restore
	}
	wantTexts(t, in.on("west", apply), "stores (east/main, south/main, west/main)", "regions (east, south, west)", "sets (prod)",
		"3 host credentials")

	// Steps 4 and 5
	in.restart("west")
	s.awaitOperatorToken(t, "west")
	in.on("east", empty)
	in.rejoin(page)
	oldClient := in.balanced().with("LOGGIA_CACERT=" + in.file("first.crt"))
	oldClient.ok(t, "members")
	thief.checkUseless(t, s, true)

	// Steps 6 and 7
	within(t, 3*time.Minute, "the agents to learn the new CA", func() error {
		if out := in.on("west", page.take("bundle.crt")); strings.Contains(out, "berlin-") {
			return fmt.Errorf("%s", out)
		}
		return nil
	})
	in.reloadBalancer("bundle.crt")
	in.on("west", page.take("ca retire"))
	in.reloadBalancer("new.crt")
	if r := oldClient.run(t, "status"); !strings.Contains(r.err, "certificate") {
		t.Errorf("a client with only the old CA: exit %d, %s", r.code, r.err)
	}
	in.on("south", page.take("openssl"))
	in.on("west", page.take("encryption-set rotate"))

	// Steps 8 to 10
	grants, byCaller, _ := strings.Cut(page.take("--since", "2026-12-01", "1d"), "\nloggia")
	wantTexts(t, in.on("west", grants), "roleAssignments/write", "tokens/write", "joinTokens/write", "lab-host", "mirrors/write", "backups/action")
	wantTexts(t, in.on("west", "loggia"+byCaller), "roleAssignments/write", "backups/action", "lab-host")
	wantTexts(t, in.on("west", page.take("principal list")), "alice", "berlin-1", "private", "golden/ubuntu", "lab-admin", "lab-host", "lab-feed")
	s.ok(t, "host", "delete", "lab-host", "--subscription", "lab")
	in.takeOver(recovery)
	in.on("west", page.take("new.backup")+in.createMirror)
	page.checkAllTaken()
	thief.checkGoneFrom(t, s.dataDir("west"), s.dataDir("east"), s.dataDir("south"), in.file("new.backup"))
	if now := s.storedPacks(t); len(packs) == 0 || !maps.Equal(now, packs) {
		t.Errorf("images were copied: %v, then %v", packs, now)
	}
	in.release("2.0.0", "--encryption-set", "prod-2")
	in.checkHealthy()
	for _, region := range s.regions {
		in.on(region, "rm -rf /var/lib/loggia.old")
	}

	thief.takeStore(t, s)
	in.getStoreBack(recovery, "south")
	in.release("3.0.0", "--encryption-set", "prod-2")
	for config, text := range hostFiles {
		awaitContent(t, filepath.Join(filepath.Dir(config), "images", "debian-stable.raw"), in.disks["golden/debian/3.0.0"])
		if loadText(t, config) != text {
			t.Errorf("%s was edited", config)
		}
	}
	in.checkHealthy()
	s.ok(t, "rescue", "pull", "golden/debian/1.0.0", "--store", s.store("east"), "-o", in.file("rescued"))
	same(t, in.file("rescued"), in.disks["golden/debian/1.0.0"])
}

// takeStore runs the old directory and the old backup, which both reach the store of south. They get nothing else.
func (l loot) takeStore(t *testing.T, s *servers) {
	dir := t.TempDir()
	config := writeIn(t, dir, "stolen.yaml", fmt.Sprintf("data: %s\nregion: south\nlisten: %s\ngossip: {listen: '%s'}\n"+
		"cluster: {join: ['%s']}\nstores: [{name: main, kind: filesystem, path: %s, reserve: 1MiB}]\n",
		l.dir, port(t), port(t), strings.TrimPrefix(s.address("west"), "https://"), s.store("south")))
	stolen := start(t, filepath.Join(dir, "stolen.log"), "server", "--config", config)
	restored := s.restoreBeside(t, l.backup, "south", s.store("south"))
	l.tokens["restored copy's token"] = restored.vars["LOGGIA_TOKEN"]
	l.tokens["restored copy's login"] = restored.loginAt(t, restored.address("south"))
	l.nodeJoinToken = restored.ok(t, "members", "join-token", "--region", "south")
	awaitText(t, s.daemons["south"].log, "store belongs to another owner")
	l.checkUseless(t, s, false)
	for region, d := range s.daemons {
		if !d.running() {
			t.Errorf("the thief has stopped %s", region)
		}
	}
	stolen.kill(t)
	restored.daemons["south"].kill(t)
}
