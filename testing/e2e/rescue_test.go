package e2e

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"loggia/api/v1"
)

// lostCluster is what is left of a cluster whose data directories are gone.
type lostCluster struct {
	dir      string
	pub      string            // the public key of its signatures
	keyFiles map[string]string // by region
	files    map[string]string // the published file of each version
	image    v1.Image
}

// lostVersions is what every region's catalog says in the end.
const lostVersions = "golden/@web/1.0.0 ok latest|golden/os/1.0.0 ok|golden/os/2.0.0 ok latest stable|golden/os/3.0.0 revoked|" +
	"golden/os/4.0.0 soft-deleted|hidden/vault/1.0.0 ok latest"

// rescueListing condenses the output of loggia rescue list.
func rescueListing(t *testing.T, u user, store ...string) string {
	var listing struct {
		Catalogs []struct{ Complete bool }
		Versions []struct {
			Name, State string
			Aliases     []string
		}
	}
	r := u.run(t, slices.Concat([]string{"rescue", "list", "-o", "json"}, store)...)
	if json.Unmarshal([]byte(r.out), &listing) != nil || r.code != 0 || !listing.Catalogs[0].Complete {
		return r.err
	}
	var lines []string
	for _, v := range listing.Versions {
		lines = append(lines, strings.Join(append([]string{v.Name, v.State}, v.Aliases...), " "))
	}
	return strings.Join(lines, "|")
}

// loseCluster fills a cluster with versions of every kind, and then deletes all its data directories.
func loseCluster(t *testing.T, regions []string, stores map[string]string) (*servers, lostCluster) {
	l := lostCluster{dir: t.TempDir(), keyFiles: map[string]string{}, files: map[string]string{}}
	s := startPreparedServers(t, regions, stores, "", func(s *servers, region string) {
		key := base64.StdEncoding.EncodeToString([]byte(strings.Repeat(region, 32)[:32]))
		l.keyFiles[region] = writeIn(t, l.dir, region+".key", key+"\n")
		s.setEncryption(t, region, "key_file: "+l.keyFiles[region])
	})
	var key string
	key, l.pub = keyFiles(t)
	everywhere := strings.Join(regions, ",")
	publish := func(name string, more ...string) {
		l.files[name] = image(t, filepath.Join(l.dir, fmt.Sprint(len(l.files))), 2, uint64(len(l.files)+1))
		s.ok(t, slices.Concat([]string{"publish", l.files[name], name, "--regions", everywhere, "--wait", "all"}, more)...)
	}
	s.ok(t, "resource-group", "create", "builds")
	s.ok(t, "gallery", "create", "golden", "--resource-group", "builds", "--soft-delete", "--tag", "team=os")
	s.ok(t, "image", "create", "golden/os", "--architecture", "Arm64", "--tag", "tier=base")
	l.files["data"] = image(t, filepath.Join(l.dir, "data"), 1, 99)
	publish("golden/os/1.0.0")
	publish("golden/os/2.0.0", "--tag", "build=7", "--data-disk", "3="+l.files["data"], "--sha256")
	for _, number := range []string{"3.0.0", "4.0.0", "5.0.0"} {
		publish("golden/os/" + number)
	}
	for _, number := range []string{"1.0.0", "2.0.0", "3.0.0"} {
		s.ok(t, "sign", "golden/os/"+number, "--key", key)
		s.ok(t, "channel", "set", "golden/os/stable", number, "--require-key", l.pub)
	}
	s.ok(t, "version", "revoke", "golden/os/3.0.0", "--reason", "leaks \u202ekeys")
	s.ok(t, "version", "delete", "golden/os/4.0.0")
	s.ok(t, "version", "delete", "golden/os/5.0.0")
	s.ok(t, "version", "purge", "golden/os/5.0.0")
	s.ok(t, "encryption-set", "create", "prod")
	publish("hidden/vault/1.0.0", "--encryption-set", "prod")
	s.ok(t, "image", "update", "hidden/vault", "--require-encryption", "--default-encryption-set", "prod")
	s.ok(t, "share", "add", "golden", "--subscription-ids", "bbbbbbbb-0000-4000-8000-000000000009")
	s.ok(t, "retention", "set", "golden/os", "--keep", "9")

	l.files["golden/@web/1.0.0"] = writeIn(t, l.dir, "web.sh", "#!/bin/sh\necho web\n")
	web := read[v1.Version](t, s.user, "app", "publish", l.files["golden/@web/1.0.0"], "golden/web/1.0.0", "--install", "true",
		"--remove", "true", "--regions", everywhere)
	for id, properties := range map[string]string{
		strings.TrimSuffix(web.ID, "/versions/1.0.0"): `{"customActions": [{"name": "ping", "script": "echo pong"}]}`,
		web.ID: `{"publishingProfile": {"customActions": [{"name": "greet", "script": "echo $W", "parameters": [{"name": "W"}]}]}}`,
	} {
		a := s.sendRequest(t, "PATCH", s.address(regions[0])+id+"?api-version=2024-03-03", s.vars["LOGGIA_TOKEN"],
			[]byte(`{"properties": `+properties+`}`), "Content-Type", "application/json")
		if a.status >= 300 {
			t.Fatal(a.body)
		}
	}
	s.ok(t, "sign", "golden/@web/1.0.0", "--key", key)
	l.image = read[v1.Image](t, s.user, "image", "show", "golden/os")
	wantTexts(t, s.run(t, "doctor").out, "no node has a destination for backups")

	for _, region := range regions {
		eventually(t, "the catalog of "+region, func() error {
			got := rescueListing(t, s.user, "--config", s.conf[region])
			signed := s.run(t, "rescue", "pull", "golden/@web/latest", "--config", s.conf[region], "-o", "-", "--verify-key", l.pub)
			if got != lostVersions || signed.code != 0 {
				return fmt.Errorf("%s\n%s", got, signed.err)
			}
			return nil
		})
	}
	if counts, all := check(t, s.user, 0, "--region", regions[0]); counts["unknown"] > 0 {
		t.Errorf("verify reports the catalog as foreign: %+v", all)
	}
	for _, region := range regions {
		s.daemons[region].kill(t)
		if err := os.RemoveAll(filepath.Join(s.home(region), "node")); err != nil {
			t.Fatal(err)
		}
	}
	return s, l
}

// pullAll gets every version back from one store, without a cluster.
func (l lostCluster) pullAll(t *testing.T, u user, region string, store ...string) {
	out := filepath.Join(t.TempDir(), "out")
	pull := func(name string, more ...string) []string {
		return slices.Concat([]string{"rescue", "pull", name, "-o", out}, store, more)
	}
	gets := func(want string, args []string) {
		t.Helper()
		r := u.run(t, args...)
		r.failed(0, "the catalog was last updated")
		same(t, out, l.files[want])
	}
	_, otherPub := keyFiles(t)
	u.fails(t, 5, []string{"revoked", `\u202e`}, pull("golden/os/3.0.0")...)
	u.fails(t, 3, []string{"soft-deleted"}, pull("golden/os/4.0.0")...)
	u.fails(t, 3, nil, pull("golden/os/5.0.0", "--key-file", l.keyFiles[region])...)
	u.fails(t, 8, []string{"--key-file"}, pull("hidden/vault/1.0.0")...)
	u.fails(t, 9, []string{"other keys"}, pull("golden/os/stable", "--verify-key", otherPub)...)
	if _, err := os.Stat(out); err == nil {
		t.Error("a refusal has written the file")
	}
	gets("golden/os/2.0.0", pull("golden/os/stable", "--verify-key", l.pub))
	gets("data", pull("golden/os/latest", "--disk", "3"))
	gets("golden/os/3.0.0", pull("golden/os/3.0.0", "--allow-revoked"))
	gets("golden/os/4.0.0", pull("golden/os/4.0.0", "--allow-deleted"))
	gets("hidden/vault/1.0.0", pull("hidden/vault/latest", "--key-file", l.keyFiles[region]))
	gets("golden/@web/1.0.0", pull("golden/@web/1.0.0", "--verify-key", l.pub))
}

// importAll recreates the galleries in a new cluster, from which a host installs with the old public key.
func (l lostCluster) importAll(t *testing.T, env []string, region string, store ...string) {
	c := startDev(t, "north")
	u, out := c.with(env...), filepath.Join(t.TempDir(), "out")
	command := slices.Concat([]string{"rescue", "import", "--key-file", l.keyFiles[region]}, store)

	dry := u.run(t, append(command, "--dry-run")...)
	dry.failed(5, "encryption-set create prod")
	wantTexts(t, dry.out, "golden/os/2.0.0 would create", "golden/os/4.0.0 skipped", "golden/os/stable would create 2.0.0")
	if galleries := read[[]v1.Gallery](t, u, "gallery", "list"); len(galleries) > 0 {
		t.Fatalf("a dry run has created %+v", galleries)
	}
	u.fails(t, 5, []string{"must be encrypted", "version 3 of 6", "only a backup restores"}, command...)
	u.fails(t, 3, nil, "version", "show", "hidden/vault/1.0.0")
	u.ok(t, "encryption-set", "create", "prod")
	wantTexts(t, u.ok(t, command...), "golden/os/2.0.0 exists", "hidden/vault/1.0.0 created")

	for _, name := range []string{"golden/os/1.0.0", "golden/os/2.0.0", "hidden/vault/1.0.0"} {
		u.ok(t, "pull", name, "-o", out)
		same(t, out, l.files[name])
	}
	u.fails(t, 5, []string{"leaks"}, "pull", "golden/os/3.0.0", "-o", out)
	u.fails(t, 3, nil, "pull", "golden/os/4.0.0", "-o", out)
	u.ok(t, "app", "pull", "golden/web/1.0.0", "-o", out, "--verify-key", l.pub)
	if v := read[v1.Version](t, u, "version", "show", "hidden/vault/1.0.0"); !v.Encrypted {
		t.Errorf("not encrypted: %+v", v)
	}
	if v := read[v1.Version](t, u, "version", "show", "golden/os/2.0.0"); v.Tags["build"] != "7" || len(v.Disks) != 2 || v.Disks[0].SHA256 == "" {
		t.Errorf("got %+v", v)
	}
	got := read[v1.Image](t, u, "image", "show", "golden/os")
	if got.Architecture != "Arm64" || !reflect.DeepEqual(got.Tags, l.image.Tags) || !strings.Contains(got.ID, "/resourceGroups/builds/") {
		t.Errorf("got %+v", got)
	}
	u.fails(t, 5, []string{"requires encryption"}, "publish", l.files["data"], "hidden/vault/2.0.0", "--no-defaults")
	wantTexts(t, u.ok(t, "share", "show", "golden"), "Private")
	if policy := u.run(t, "retention", "show", "golden/os", "-o", "json").out; !strings.Contains(policy, `"keep": 0`) {
		t.Errorf("retention has started: %s", policy)
	}

	dir, host := t.TempDir(), user{environment(t.TempDir())}
	token, config := writeIn(t, dir, "token", u.ok(t, "host", "join-token", "--scope", "golden")), filepath.Join(dir, "host.yaml")
	host.ok(t, "agent", "join", "--token-file", token, "--name", "shop", "--follow", "golden/os/stable", "--config", config,
		"--driver", "directory", "--set", "path=images", "--set", "verify_key="+l.pub)
	host.ok(t, "agent", "--config", config, "--once")
	same(t, filepath.Join(dir, "images", "os-stable.raw"), l.files["golden/os/2.0.0"])

	// A repeat overwrites nothing, and needs no write.
	u.ok(t, "channel", "rollback", "golden/os/stable")
	u.ok(t, "version", "revoke", "golden/os/3.0.0", "--undo")
	u.ok(t, "lock", "create", "frozen", "golden", "--level", "ReadOnly")
	u.run(t, command...).failed(0, "stays as it is")
	for selector, want := range map[string]string{"stable": "1.0.0", "latest": "3.0.0"} {
		u.ok(t, "pull", "golden/os/"+selector, "-o", out, "--verify-key", l.pub)
		same(t, out, l.files["golden/os/"+want])
	}
}

// treeOf returns the name, size and time of everything below a directory.
func treeOf(t *testing.T, dir string) (tree []string) {
	err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			tree = append(tree, fmt.Sprint(path, info.Size(), info.ModTime()))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return tree
}

func TestRescue(t *testing.T) {
	t.Parallel()
	s, lost := loseCluster(t, []string{"a"}, nil)
	u, store := user{environment(t.TempDir())}, []string{"--store", s.store("a")}
	objects := func(pattern string) []string {
		found, _ := filepath.Glob(filepath.Join(s.store("a"), "objects", pattern))
		if len(found) == 0 {
			t.Fatalf("no %s", pattern)
		}
		return found
	}
	for _, file := range objects("catalog/*/*/*/*") {
		text := loadText(t, file)
		if strings.Contains(text, "hidden") || strings.Contains(text, `By":`) || strings.Contains(file, "golden") {
			t.Errorf("%s reveals a name: %s", file, text)
		}
	}
	before := treeOf(t, s.store("a"))
	lost.pullAll(t, u, "a", store...)
	lost.importAll(t, nil, "a", store...)
	if !slices.Equal(before, treeOf(t, s.store("a"))) {
		t.Error("the store has changed")
	}

	dir := t.TempDir()
	out := filepath.Join(dir, "out.qcow2")
	pull := func(name string) []string {
		return append([]string{"rescue", "pull", name, "-o", out, "--format", "qcow2"}, store...)
	}
	u.fails(t, 8, []string{"check the path"}, "rescue", "list", "--store", filepath.Join(dir, "typo"))
	u.fails(t, 3, []string{"neither"}, "rescue", "list", "--store", dir)
	u.fails(t, 2, []string{"--s3-endpoint"}, "rescue", "list", "--store", "s3://bucket")
	u.fails(t, 2, []string{"--store"}, "rescue", "list")

	// The store of an earlier release has no catalog. This one has lost its index too.
	root := read[struct {
		Versions []struct{ Disks []struct{ Root string } }
	}](t, u, append([]string{"rescue", "list"}, store...)...).
		Versions[1].Disks[0].Root
	for _, folder := range append(objects("*/*/i"), objects("catalog")...) {
		if err := os.RemoveAll(folder); err != nil {
			t.Fatal(err)
		}
	}
	listed := u.run(t, append([]string{"rescue", "list"}, store...)...)
	listed.failed(0, "no catalog", "deleted or revoked")
	wantTexts(t, listed.out, root+" 2.0 MiB")
	u.run(t, pull(root)...).failed(0, "deleted or revoked")
	u.fails(t, 9, []string{"no trusted signature"}, append(pull(root), "--verify-key", lost.pub)...)
	if !strings.HasPrefix(loadText(t, out), "QFI") || os.Remove(out) != nil {
		t.Error("the output is no qcow2 file")
	}
	for _, file := range objects("*/*/p/*/*") {
		edit(t, file, 100, []byte("rotten"))
	}
	u.fails(t, 9, []string{"damaged or missing"}, pull(root)...)
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("damage has left %v", left)
	}
}
