package e2e

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"loggia/api/v1"
)

func TestPublishFileFollowsTheRulesOfPublishing(t *testing.T) {
	t.Parallel()
	c, dir := startDev(t, "a,b"), t.TempDir()
	disk := image(t, filepath.Join(dir, "disk.raw"), 4, 1)
	content, err := os.ReadFile(disk)
	if err != nil {
		t.Fatal(err)
	}
	c.ok(t, "gallery", "create", "g")
	c.ok(t, "image", "create", "g/i")
	c.ok(t, "encryption-set", "create", "key")
	c.ok(t, "image", "update", "g/i", "--default-regions", "a,b", "--default-encryption-set", "key", "--require-encryption")
	c.ok(t, "acl", "principal", "create", "ci", "--secret=false")
	c.ok(t, "acl", "role", "assign", "Image Publisher", "ci", "--scope", "/")
	token := read[v1.Token](t, c.user, "token", "create", "ci", "--principal", "ci").Secret
	put := func(pathAndQuery string, status int, message string) {
		t.Helper()
		got := c.sendRequest(t, http.MethodPut, c.address("b")+"/v1/galleries/g/images/i/versions/"+pathAndQuery, token, content)
		if got.status != status || !strings.Contains(got.body, message) {
			t.Fatalf("%s: got %d %s, want %d and %q", pathAndQuery, got.status, got.body, status, message)
		}
	}

	put("1.0.0/file", http.StatusOK, "")
	if v := read[v1.Version](t, c.user, "version", "show", "g/i/1.0.0"); !v.Encrypted || len(v.TargetRegions) != 2 {
		t.Errorf("the image's defaults were not applied: %+v", v)
	}
	c.at("b").ok(t, "pull", "g/i/1.0.0", "-o", filepath.Join(dir, "pulled.raw"))
	same(t, filepath.Join(dir, "pulled.raw"), disk)

	put("1.0.0/file", http.StatusConflict, "already exists")
	put("2.0.0/file?checksum=sha256:"+strings.Repeat("0", 64), http.StatusBadRequest, "checksum")
	c.ok(t, "lock", "create", "frozen", "g", "--level", "ReadOnly")
	put("2.0.0/file", http.StatusConflict, "frozen")
	c.fails(t, 3, nil, "version", "show", "g/i/2.0.0")
}
