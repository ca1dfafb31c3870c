package e2e

import (
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"loggia/api/v1"
)

func (c *cluster) openURL(t *testing.T, method, url string, header ...string) *http.Response {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	resp, err := c.web(t).Do(req)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { resp.Body.Close() })
	return resp
}

// wantDownload expects a status, and the exact body of a success or part of an error.
func (c *cluster) wantDownload(t *testing.T, url string, status int, want string, header ...string) {
	t.Helper()
	resp := c.openURL(t, "GET", url, header...)
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != status || string(body) != want && (status < 400 || !strings.Contains(string(body), want)) {
		t.Errorf("GET %s %v: %d %.200q (%v), want %d %.60q", url, header, resp.StatusCode, body, err, status, want)
	}
}

func TestDownloadURLs(t *testing.T) {
	t.Parallel()
	c, dir := startDev(t, "a,b"), t.TempDir()
	disk := image(t, filepath.Join(dir, "disk"), 6, 1)
	content := loadText(t, disk)
	version := read[v1.Version](t, c.user, "publish", disk, "g/i/1.0.0", "--regions", "a,b")
	expiring := c.ok(t, "url", "g/i/latest", "--ttl", "1s")
	pinned := c.ok(t, "url", "g/i/latest")
	large := image(t, filepath.Join(dir, "large"), 1, 2)
	edit(t, large, 1024*mib-1, []byte{1})
	c.ok(t, "publish", large, "g/i/2.0.0", "--regions", "a")

	for _, format := range []string{"raw", "qcow2", "vhd"} {
		t.Run(format, func(t *testing.T) {
			u := read[v1.DownloadURL](t, c.at("b"), "url", "g/i/1.0.0", "--format", format)
			c.ok(t, "pull", "g/i/1.0.0", "--format", format, "-o", filepath.Join(dir, u.File))
			want, head := loadText(t, filepath.Join(dir, u.File)), c.openURL(t, "HEAD", u.URL)
			if head.ContentLength != int64(len(want)) || !strings.HasPrefix(u.URL, c.address("b")) {
				t.Errorf("%s has %d bytes, want %d from region b", u.URL, head.ContentLength, len(want))
			}
			etag := head.Header.Get("ETag")
			c.wantDownload(t, u.URL, 206, want[70001:300001], "Range", "bytes=70001-300000", "If-Range", etag)
			c.wantDownload(t, u.URL, 200, want, "Range", "bytes=5-", "If-Range", `"other"`)
			c.wantDownload(t, u.URL, 206, want[len(want)-600:], "Range", "bytes=-600")
			c.wantDownload(t, u.URL, 416, "invalid range", "Range", fmt.Sprintf("bytes=%d-", len(want)))
			c.wantDownload(t, u.URL, 304, "", "If-None-Match", etag)
			for range 2 { // computed, then cached
				c.wantDownload(t, u.SHA256URL, 200, fmt.Sprintf("%x  %s\n", sha256.Sum256([]byte(want)), u.File))
			}
		})
	}
	t.Run("signatures and tokens", func(t *testing.T) {
		c.wantDownload(t, pinned+"&subscription=other", 200, content)
		for _, change := range [][2]string{{"/1.0.0/", "/2.0.0/"}, {".raw", ".vhd"}, {"/os/", "/0/"}, {"sig=", "sig=0"}} {
			c.wantDownload(t, strings.Replace(pinned, change[0], change[1], 1), 403, "signature")
		}
		unsigned, _, _ := strings.Cut(pinned, "?")
		c.wantDownload(t, unsigned, 401, "token")
		c.wantDownload(t, unsigned, 200, content, "Authorization", "Bearer "+c.value("LOGGIA_TOKEN"))
		eventually(t, "the URL to expire", func() error {
			if a := c.sendRequest(t, "GET", expiring, "", nil, "Range", "bytes=0-0"); a.status != 403 || !strings.Contains(a.body, "expired") {
				return fmt.Errorf("%d %s", a.status, a.body)
			}
			return nil
		})
		c.fails(t, 2, []string{"--ttl"}, "url", "g/i/1.0.0", "--ttl", "8d")
		c.fails(t, 3, []string{"no disk 3"}, "url", "g/i/1.0.0", "--disk", "3")
		c.at("b").fails(t, 3, []string{"region b"}, "url", "g/i/2.0.0")
	})
	t.Run("a reader", func(t *testing.T) {
		p, reader := c.join(t, "reader")
		role := read[struct{ ID string }](t, c.user, "acl", "role", "assign", "Reader", p.ID, "--scope", version.ID)
		reader.fails(t, 3, nil, "url", "revoke", "g/i/1.0.0", pinned)
		reader.ok(t, "url", "revoke", "g/i/1.0.0", "--all")
		own := reader.ok(t, "url", "g/i/1.0.0")
		for want, u := range map[int]user{1: reader, 5: c.user} {
			if listed := read[[]v1.DownloadURL](t, u, "url", "list", "g/i/1.0.0"); len(listed) != want || listed[0].URL != "" {
				t.Errorf("listed %+v, want %d without signatures", listed, want)
			}
		}
		c.wantDownload(t, own, 200, content)
		c.ok(t, "acl", "role", "unassign", role.ID)
		c.wantDownload(t, own, 403, "")
	})
	t.Run("a shared gallery", func(t *testing.T) {
		sub, _, consumer := c.secondTenant(t)
		id := read[struct{ UniqueID string }](t, c.user, "share", "add", "g", "--subscription-ids", sub.ID).UniqueID
		url := consumer.ok(t, "url", id+"/Images/i/Versions/1.0.0")
		c.wantDownload(t, url, 200, content)
		c.ok(t, "share", "reset", "g")
		c.wantDownload(t, url, 403, "unshared")
	})
	t.Run("revoked and deleted during a download", func(t *testing.T) {
		var url string
		for _, stop := range [][]string{{"url", "revoke", "g/i/2.0.0", "--all"}, {"version", "delete", "g/i/2.0.0"}} {
			url = c.ok(t, "url", "g/i/2.0.0")
			running := c.openURL(t, "GET", url)
			c.ok(t, stop...)
			if n, err := io.Copy(io.Discard, running.Body); err == nil || n > 100*mib {
				t.Errorf("after %v, the download ended with %v at byte %d", stop, err, n)
			}
		}
		c.ok(t, "publish", disk, "g/i/2.0.0")
		c.wantDownload(t, url, 403, "deleted")
		c.ok(t, "url", "revoke", "g/i/latest", pinned) // latest is 2.0.0 by now
		c.wantDownload(t, pinned, 403, "revoked")
		other := c.ok(t, "url", "g/i/1.0.0")
		c.at("b").ok(t, "url", "revoke", "g/i/1.0.0", other)
		c.wantDownload(t, other, 403, "revoked")
		if _, signature, _ := strings.Cut(url, "?"); strings.Contains(loadText(t, c.proc.log), signature) {
			t.Error("the server log has a signature")
		}
	})
}
