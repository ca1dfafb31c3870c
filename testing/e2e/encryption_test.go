//go:build full

package e2e

import (
	"bytes"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"loggia/api/v1"
	"loggia/testing/harness/seeded"
	"loggia/transfer/codec"
	"loggia/transfer/frame"
	"loggia/transfer/pack"
)

const secretMarker = "marker that must never reach a store"

// markedImage has the marker in incompressible and in compressible data.
func markedImage(t *testing.T) string {
	file := image(t, filepath.Join(t.TempDir(), "marked.raw"), 6, seeded.Seed(t))
	for at := int64(1000); at < 3*mib; at += 16 << 10 {
		edit(t, file, at, []byte(secretMarker))
	}
	return file
}

// scanStores counts the objects of all regions that show the marker, raw or decompressed, and the unencrypted data frames.
func (s *servers) scanStores(t *testing.T) (markers, plainFrames int) {
	t.Helper()
	decoder, err := codec.NewDecoder(1)
	if err != nil {
		t.Fatal(err)
	}
	defer decoder.Close()
	for path := range s.objectsUnder(t, "/", s.regions...) {
		object := []byte(loadText(t, path))
		markers += bytes.Count(object, []byte(secretMarker))
		dir, _, _ := pack.ParseDirectory(object, int64(len(object)))
		if dir == nil {
			continue
		}
		for _, f := range dir.Frames {
			stored := object[f.Offset:f.End()]
			header, _ := frame.ParseHeader(stored)
			plain, _ := decoder.Decompress(make([]byte, 0, f.Plain), stored[header.Size():])
			markers += bytes.Count(plain, []byte(secretMarker))
			if dir.Kind == pack.Data && !frame.IsSealed(stored) {
				plainFrames++
			}
		}
	}
	return markers, plainFrames
}

func (s *servers) objectsUnder(t *testing.T, part string, regions ...string) map[string]int64 {
	all := map[string]int64{}
	for _, region := range regions {
		files, _ := objects(t, filepath.Join(s.home(region), "store"))
		maps.Copy(all, files)
	}
	maps.DeleteFunc(all, func(path string, _ int64) bool { return !strings.Contains(path, part) })
	return all
}

// pullEnds retries a pull until it has the exit code, because keys are cached. It compares a successful one with file.
func pullEnds(t *testing.T, u user, code int, version, file string) (r result) {
	t.Helper()
	var out string
	eventually(t, fmt.Sprint("a pull with exit code ", code), func() error {
		out = filepath.Join(t.TempDir(), "out")
		fresh := u.with("XDG_CACHE_HOME=" + t.TempDir())
		if r = fresh.run(t, "pull", version, "-o", out); r.code == 9 {
			t.Fatalf("reported as corruption: %s", r.err)
		} else if r.code != code {
			return fmt.Errorf("exit code %d: %s", r.code, r.err)
		}
		return nil
	})
	if code == 0 {
		same(t, out, file)
	}
	return r
}

func TestEncryptedVersions(t *testing.T) {
	t.Parallel()
	s := startPreparedServers(t, []string{"a", "b", "c"}, nil, "collection: {grace: 50ms}\n", func(s *servers, region string) {
		keys := "cache_ttl: 1s"
		if region == "a" { // the later regions have the default key file
			keys += ", key_file: " + s.keyFile(t, region)
		}
		s.setEncryption(t, region, keys)
	})
	keyFile := func(region string) string { return filepath.Join(s.home(region), "node", "encryption.key") }
	one := markedImage(t)
	two := duplicate(t, one, one+".2")
	for at := int64(0); at < mib; at += 400 << 10 { // leaves partly used frames, which replication and compaction rebuild
		edit(t, two, at, bytes.Repeat([]byte(fmt.Sprint(at, " changed")), 16<<10))
	}
	noPlaintext := func(t *testing.T) {
		t.Helper()
		if markers, frames := s.scanStores(t); markers+frames > 0 {
			t.Errorf("the stores hold %d markers and %d unencrypted data frames", markers, frames)
		}
	}
	s.fails(t, 3, []string{"--encryption-set"}, "publish", one, "g/i/1.0.0", "--encryption-set", "prod")
	s.fails(t, 2, []string{"--encryption-set"}, "publish", one, "g/i/1.0.0", "--encryption-set", "")
	s.ok(t, "encryption-set", "create", "prod")
	s.ok(t, "publish", one, "g/i/1.0.0", "--encryption-set", "prod", "--regions", "a=2,b")
	s.ok(t, "publish", two, "g/i/2.0.0", "--encryption-set", "prod", "--regions", "a=2,b")

	t.Run("delta replication", func(t *testing.T) {
		inB := read[v1.VersionStatus](t, s.user, "status", "g/i/2.0.0").Regions[1]
		if r := inB.Replicas[0]; r.Sent == 0 || r.Sent > r.Total/3 {
			t.Errorf("sent %d of %d bytes", r.Sent, r.Total)
		}
		s.ok(t, "version", "update", "g/i/2.0.0", "--regions", "a=2,b,c")
		for _, region := range s.regions {
			pullEnds(t, s.at(region), 0, "g/i/2.0.0", two)
		}
		if v := read[v1.Version](t, s.user, "version", "show", "g/i/2.0.0"); !v.Encrypted || !v.Disks[0].Encrypted {
			t.Errorf("not reported as encrypted: %+v", v)
		}
		noPlaintext(t)
	})
	t.Run("rotation rewrites no pack", func(t *testing.T) {
		before, line := s.objectsUnder(t, "/p/", s.regions...), newKeyLine()
		saveText(t, keyFile("b"), loadText(t, keyFile("b"))+line)
		t.Log(s.ok(t, "encryption-set", "rotate", "prod"))
		saveText(t, keyFile("b"), line) // the next subtests read without the old key
		if !maps.Equal(before, s.objectsUnder(t, "/p/", s.regions...)) {
			t.Error("the packs changed")
		}
	})
	download := s.address("b") + "/v1/galleries/g/images/i/versions/2.0.0/disks/os/content/disk.raw"
	t.Run("a missing key is not corruption", func(t *testing.T) {
		key := loadText(t, keyFile("b"))
		saveText(t, keyFile("b"), newKeyLine())
		pullEnds(t, s.at("b"), 8, "g/i/2.0.0", "").failed(8, "encryption set default/prod", "region b")
		pullEnds(t, s.with("LOGGIA_ADDRESS="+s.address("b")+","+s.address("a")), 0, "g/i/2.0.0", two)
		if a := s.sendRequest(t, "GET", download, s.vars["LOGGIA_TOKEN"], nil); !strings.Contains(a.body, "EncryptionKeyUnavailable") {
			t.Errorf("download: %d %.200q", a.status, a.body)
		}
		s.at("b").fails(t, 8, []string{"encryption set"}, "publish", one, "g/i/3.0.0", "--encryption-set", "prod")
		s.ok(t, "version", "update", "g/i/2.0.0", "--regions", "a=2,b=2,c", "--wait", "none")
		eventually(t, "the replica to fail", func() error {
			if r := s.run(t, "status", "g/i/2.0.0", "--output", "json"); !strings.Contains(r.out, "EncryptionKeyUnavailable") {
				return fmt.Errorf("%s%s", r.out, r.err)
			}
			return nil
		})
		if counts, all := check(t, s.user, 0, "--region", "b"); len(counts) > 0 {
			t.Errorf("scrub: %+v", all)
		}
		eventually(t, "the set to show the failure", func() error {
			if out := s.ok(t, "encryption-set", "list"); !strings.Contains(out, "Failed") {
				return fmt.Errorf("it shows %s", out)
			}
			return nil
		})
		saveText(t, keyFile("b"), key)
		pullEnds(t, s.at("b"), 0, "g/i/2.0.0", two)
		if a := s.sendRequest(t, "GET", download, s.vars["LOGGIA_TOKEN"], nil, "Range", "bytes=0-2097151"); a.body != loadText(t, two)[:2*mib] {
			t.Errorf("download: status %d, %d bytes", a.status, len(a.body))
		}
	})
	t.Run("a region that lost its key recovers from another", func(t *testing.T) {
		saveText(t, keyFile("c"), newKeyLine())
		s.ok(t, "encryption-set", "rotate", "prod")
		pullEnds(t, s.at("c"), 0, "g/i/2.0.0", two)
	})
	t.Run("compaction", func(t *testing.T) {
		s.ok(t, "version", "delete", "g/i/1.0.0")
		if got := read[v1.Collections](t, s.user, "operator", "collect", "--region", "a", "--purge"); got.Value[0].Compacted == 0 {
			t.Errorf("nothing was compacted: %+v", got)
		}
		check(t, s.user, 0, "--region", "a")
		pullEnds(t, s.user, 0, "g/i/2.0.0", two)
		noPlaintext(t)
	})
	t.Run("corruption is bypassed and repaired", func(t *testing.T) {
		s.daemons["c"].stop(t) // empties its cache
		for path, size := range s.objectsUnder(t, "/p/", "c") {
			edit(t, path, size/2, []byte("damage"))
		}
		s.begin("c")
		s.ready(t, "c")
		pullEnds(t, s.at("c"), 0, "g/i/2.0.0", two)
		awaitText(t, s.home("c")+"/log", "repaired a replica") // a repair yields to verify, so polling could starve it
		eventually(t, "the repair", func() error {
			if r := s.run(t, "verify", "--region", "c"); r.code != 0 {
				return fmt.Errorf("%s%s", r.out, r.err)
			}
			return nil
		})
		eventually(t, "all replicas, also the one that lacked its key", func() error {
			if r := s.run(t, "wait", "g/i/2.0.0"); r.code != 0 {
				return fmt.Errorf("%s%s", r.out, r.err)
			}
			return nil
		})
		noPlaintext(t)
	})
	t.Run("garbage collection needs no key", func(t *testing.T) {
		s.fails(t, 5, []string{"2.0.0"}, "encryption-set", "delete", "prod")
		s.ok(t, "version", "delete", "g/i/2.0.0")
		s.ok(t, "encryption-set", "delete", "prod")
		s.ok(t, "operator", "collect", "--region", "a")
		if left := s.objectsUnder(t, "/p/", "a"); len(left) > 0 {
			t.Errorf("packs remain: %v", left)
		}
	})
	t.Run("the scan finds an unencrypted marker", func(t *testing.T) {
		s.ok(t, "publish", one, "g/i/4.0.0")
		if markers, _ := s.scanStores(t); markers < 150 { // 128 are in incompressible data
			t.Errorf("found only %d markers", markers)
		}
		s.ok(t, "encryption-set", "create", "late")
		s.fails(t, 5, []string{"--encryption-set"}, "publish", one, "g/i/4.0.0", "--encryption-set", "late")
	})
}

func TestSnapshotProtectionAndEncryptedRestore(t *testing.T) {
	t.Parallel()
	file := markedImage(t)
	web := httptest.NewServer(http.FileServer(http.Dir(filepath.Dir(file))))
	defer web.Close()
	s := startServersWith(t, []string{"a"}, nil,
		"collection: {grace: 50ms}\nimports: {allow: ['"+web.URL+"'], networks: ['127.0.0.0/8']}\n")
	s.bootstrap(t)
	owner := newARM(t, &s.cluster, "a")
	compute := "/subscriptions/" + s.vars["LOGGIA_SUBSCRIPTION"] + "/resourceGroups/default/providers/Microsoft.Compute"
	snapshot, versions := compute+"/snapshots/s", compute+"/galleries/g/images/i/versions/"
	s.ok(t, "upload", file, "--name", "s")

	t.Run("export policy", func(t *testing.T) {
		a, grant := owner.on(t), `{"access":"Read","durationInSeconds":600}`
		url := a.want(200, "", "POST", snapshot+"/beginGetAccess", grant).at("accessSAS").(string)
		download := func(token string, want int) {
			t.Helper()
			if got := s.sendRequest(t, "GET", url, token, nil, "Range", "bytes=0-9"); got.status != want {
				t.Errorf("status %d, want %d: %q", got.status, want, got.body)
			}
		}
		for _, setting := range []string{`"networkAccessPolicy":"DenyAll"`, `"networkAccessPolicy":"AllowPrivate"`,
			`"networkAccessPolicy":"AllowAll","publicNetworkAccess":"Disabled"`} {
			a.want(200, "", "PATCH", snapshot, `{"properties":{`+setting+`}}`)
			a.want(409, "OperationNotAllowed", "POST", snapshot+"/beginGetAccess", grant)
			download(a.token, 403)
		}
		a.want(200, "", "PATCH", snapshot, `{"properties":{"publicNetworkAccess":"Enabled","dataAccessAuthMode":"AzureActiveDirectory"}}`)
		reader := read[program](t, s.user, "acl", "principal", "create", "reader")
		s.ok(t, "acl", "role", "assign", "Reader", reader.ID, "--scope", snapshot)
		download("", 401)
		download(a.as(t, reader).token, 403)
		download(a.token, 206)
	})

	s.ok(t, "encryption-set", "create", "one")
	s.ok(t, "encryption-set", "create", "two")
	s.ok(t, "import", web.URL+"/marked.raw", "g/i/0.1.0", "--encryption-set", "one")
	from := func(source, set string) string {
		if set != "" {
			set = `,"encryption":{"osDiskImage":{"diskEncryptionSetId":"` + compute + "/diskEncryptionSets/" + set + `"}}`
		}
		return `{"location":"a","properties":{"storageProfile":{"source":{"id":"` + source + `"}},
			"publishingProfile":{"targetRegions":[{"name":"a"` + set + `}]}}}`
	}
	owner.succeeds(owner.want(201, "", "PUT", versions+"1.0.0", from(snapshot, "one")))
	copied := read[v1.Version](t, s.user, "version", "copy", "g/i/1.0.0", "g/i/2.0.0", "--encryption-set", "two")
	if copied.EncryptionSet != compute+"/diskEncryptionSets/two" {
		t.Errorf("the copy has the encryption set %q", copied.EncryptionSet)
	}
	owner.want(409, "OperationNotAllowed", "PUT", versions+"3.0.0", from(versions+"1.0.0", ""))
	owner.want(409, "OperationNotAllowed", "PUT", snapshot+"2",
		`{"location":"a","properties":{"creationData":{"createOption":"Copy","sourceResourceId":"`+versions+`1.0.0"}}}`)
	owner.want(202, "", "DELETE", snapshot, nil)
	s.ok(t, "operator", "collect", "--region", "a", "--purge")
	if markers, frames := s.scanStores(t); markers+frames > 0 {
		t.Errorf("the store holds %d markers and %d unencrypted data frames", markers, frames)
	}

	backup, keyFile := filepath.Join(t.TempDir(), "backup"), s.keyFile(t, "a")
	key := loadText(t, keyFile)
	s.ok(t, "operator", "backup", backup)
	s.lose(t, "a")
	if err := os.Remove(keyFile); err != nil {
		t.Fatal(err)
	}
	s.ok(t, "operator", "restore", backup, "--config", s.conf["a"], "--hold-downloads=false")
	s.begin("a")
	s.ready(t, "a")
	pullEnds(t, s.user, 8, "g/i/2.0.0", "").failed(8, "encryption.key")
	if err := os.WriteFile(keyFile, []byte(key), 0o600); err != nil {
		t.Fatal(err)
	}
	pullEnds(t, s.user, 0, "g/i/2.0.0", file)
}
