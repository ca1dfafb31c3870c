package e2e

import (
	"archive/tar"
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"loggia/api/v1"
	"loggia/internal/digest"
	"loggia/transfer/codec/stream"
)

// feedFixture is a cluster with the regions a and b. Its image g/debian has the versions 1.0.0 and 2.0.0, and the
// channel stable on the first. The feeds "public" and "private" show it.
type feedFixture struct {
	*cluster
	disks           map[string]string // raw files, by version
	public, private v1.Feed
}

func newFeedFixture(t *testing.T) *feedFixture {
	t.Helper()
	f := &feedFixture{cluster: startDev(t, "a,b"), disks: map[string]string{}}
	for seed, version := range []string{"1.0.0", "2.0.0"} {
		f.disks[version] = image(t, filepath.Join(f.dir, version), 8, uint64(seed))
		f.ok(t, "publish", f.disks[version], "g/debian/"+version, "--regions", "a,b")
	}
	f.public = read[v1.Feed](t, f.user, "feed", "create", "public", "--gallery", "g", "--anonymous", "--gzip")
	f.private = read[v1.Feed](t, f.user, "feed", "create", "private", "--gallery", "g")
	f.moveStable(t, "1.0.0")
	f.awaitTag(t, "2.0.0", "2.0.0")
	return f
}

func (f *feedFixture) moveStable(t *testing.T, version string) {
	t.Helper()
	f.ok(t, "channel", "set", "g/debian/stable", version)
	f.awaitTag(t, "stable", version)
}

// awaitTag waits until a tag selects a version in both regions.
func (f *feedFixture) awaitTag(t *testing.T, tag, version string) {
	t.Helper()
	for _, region := range []string{"a", "b"} {
		eventually(t, "the tag "+tag+" in region "+region, func() error {
			a := f.sendRequest(t, "GET", f.address(region)+"/v2/public/debian/manifests/"+tag, "", nil)
			if !strings.Contains(a.body, `"org.opencontainers.image.version":"`+version+`"`) {
				return fmt.Errorf("%d %s", a.status, a.body)
			}
			return nil
		})
	}
}

// fetch returns a response and its whole body.
func (f *feedFixture) fetch(t *testing.T, method, url string, header ...string) (*http.Response, []byte) {
	t.Helper()
	resp := f.openURL(t, method, url, header...)
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatalf("%s %s: %v", method, url, err)
	}
	return resp, body
}

func fetchJSON[T any](t *testing.T, f *feedFixture, url string, header ...string) (value T) {
	t.Helper()
	resp, body := f.fetch(t, "GET", url, header...)
	if err := json.Unmarshal(body, &value); err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("GET %s: %d %s (%v)", url, resp.StatusCode, body, err)
	}
	return value
}

func basicAuth(password string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte("anyone:"+password))
}

func ociDigest(content []byte) string { return "sha256:" + digest.Of(content).String() }

// ociDigests names everything that a tag refers to.
type ociDigests struct{ index, containerDisk, artifact, config, emptyConfig, layer, qcow2 string }

func (f *feedFixture) digestsOf(t *testing.T, region, tag string) (d ociDigests) {
	t.Helper()
	type descriptor struct{ Digest string }
	type manifest struct {
		Config            descriptor
		Manifests, Layers []descriptor
	}
	manifests := f.address(region) + "/v2/public/debian/manifests/"
	d.index = f.openURL(t, "HEAD", manifests+tag).Header.Get("Docker-Content-Digest")
	index := fetchJSON[manifest](t, f, manifests+d.index)
	d.containerDisk, d.artifact = index.Manifests[0].Digest, index.Manifests[1].Digest
	containerDisk, artifact := fetchJSON[manifest](t, f, manifests+d.containerDisk), fetchJSON[manifest](t, f, manifests+d.artifact)
	d.config, d.layer = containerDisk.Config.Digest, containerDisk.Layers[0].Digest
	d.emptyConfig, d.qcow2 = artifact.Config.Digest, artifact.Layers[0].Digest
	return d
}

// diskInLayer returns the one file of a containerDisk layer.
func diskInLayer(t *testing.T, layer io.Reader) []byte {
	t.Helper()
	for archive := tar.NewReader(layer); ; {
		h, err := archive.Next()
		if err != nil {
			t.Fatalf("no disk in the layer: %v", err)
		}
		if h.Name == "disk/disk.img" {
			disk, err := io.ReadAll(archive)
			if err != nil {
				t.Fatal(err)
			}
			return disk
		}
	}
}

func TestFeedProtocols(t *testing.T) {
	t.Parallel()
	f := newFeedFixture(t)
	pulled := filepath.Join(t.TempDir(), "pulled.qcow2")
	f.ok(t, "pull", "g/debian/1.0.0", "--format", "qcow2", "-o", pulled)
	qcow2, first := []byte(loadText(t, pulled)), f.digestsOf(t, "a", "stable")

	t.Run("registry content", func(t *testing.T) { checkRegistryContent(t, f, first, qcow2) })
	t.Run("registry tags", func(t *testing.T) { checkRegistryTags(t, f) })
	t.Run("registry errors", func(t *testing.T) { checkRegistryErrors(t, f, first) })
	t.Run("registry authentication", func(t *testing.T) { checkRegistryAuthentication(t, f, first) })
	t.Run("simplestreams", func(t *testing.T) { checkSimplestreams(t, f, qcow2) })

	t.Run("a revoked version", func(t *testing.T) {
		second := f.digestsOf(t, "a", "2.0.0")
		f.ok(t, "version", "revoke", "g/debian/2.0.0", "--reason", "bad kernel")
		f.awaitTag(t, "latest", "1.0.0")
		repository := f.address("a") + "/v2/public/debian/"
		f.wantDownload(t, repository+"manifests/2.0.0", 403, "bad kernel")
		f.wantDownload(t, repository+"manifests/"+second.index, 404, "MANIFEST_UNKNOWN")
		f.wantDownload(t, repository+"blobs/"+second.layer, 404, "BLOB_UNKNOWN")
		f.wantDownload(t, f.public.SimplestreamsURL+"/images/debian/2.0.0/disk.qcow2", 410, "bad kernel")
		if _, body := f.fetch(t, "GET", f.public.SimplestreamsURL+"/streams/v1/images.json"); bytes.Contains(body, []byte("2.0.0")) {
			t.Errorf("still listed: %s", body)
		}
	})

	// A download starts in region a, and continues in region b after all nodes have restarted.
	blob := "/v2/public/debian/blobs/" + first.layer
	interrupted, start := f.openURL(t, "GET", f.address("a")+blob, "Accept-Encoding", "identity"), make([]byte, 1_000_001)
	if _, err := io.ReadFull(interrupted.Body, start); err != nil {
		t.Fatal(err)
	}
	interrupted.Body.Close()
	f.proc.stop(t)
	if log := loadText(t, f.proc.log); strings.Contains(log, "loggia-feed.") {
		t.Errorf("the server log has the feed's secret:\n%s", log)
	}
	data := filepath.Join(f.dir, "data")
	f.cluster = startDev(t, "a,b", "--data", data)
	f.awaitTag(t, "stable", "1.0.0")
	for _, region := range []string{"a", "b"} {
		if got := f.digestsOf(t, region, "stable"); got != first {
			t.Errorf("region %s after a restart: %+v, want %+v", region, got, first)
		}
	}
	resp, rest := f.fetch(t, "GET", f.address("b")+blob, "Range", "bytes=1000001-", "If-Range", interrupted.Header.Get("ETag"))
	if got := ociDigest(append(start, rest...)); resp.StatusCode != http.StatusPartialContent || got != first.layer {
		t.Errorf("the resumed download: status %d, digest %s, want %s", resp.StatusCode, got, first.layer)
	}
}

func checkRegistryContent(t *testing.T, f *feedFixture, d ociDigests, qcow2 []byte) {
	if other := f.digestsOf(t, "b", "1.0.0"); other != d {
		t.Errorf("region b has %+v, region a %+v", other, d)
	}
	if d.qcow2 != ociDigest(qcow2) {
		t.Errorf("the artifact is %s, but a pull writes %s", d.qcow2, ociDigest(qcow2))
	}
	repository := f.address("b") + "/v2/public/debian/"
	for route, digests := range map[string][]string{
		"manifests/": {d.index, d.containerDisk, d.artifact},
		"blobs/":     {d.config, d.emptyConfig, d.layer, d.qcow2},
	} {
		for _, want := range digests {
			_, body := f.fetch(t, "GET", repository+route+want)
			head := f.openURL(t, "HEAD", repository+route+want)
			if ociDigest(body) != want || head.Header.Get("Docker-Content-Digest") != want || head.ContentLength != int64(len(body)) {
				t.Errorf("%s%s: %d bytes with the digest %s; HEAD: %v", route, want, len(body), ociDigest(body), head.Header)
			}
			if route == "manifests/" && !bytes.Contains(body, []byte(`2,"mediaType":"`+head.Header.Get("Content-Type")+`"`)) {
				t.Errorf("%s is served as %s", body, head.Header.Get("Content-Type"))
			}
		}
	}
	for _, coding := range []string{"zstd", "gzip"} {
		resp, body := f.fetch(t, "GET", repository+"blobs/"+d.layer, "Accept-Encoding", coding)
		if resp.Header.Get("Content-Encoding") != coding || len(body) > len(qcow2)*3/4 {
			t.Fatalf("%s: %d bytes, %v", coding, len(body), resp.Header)
		}
		decoder, err := stream.NewReader(stream.Detect(body), bytes.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		layer, err := io.ReadAll(decoder)
		if err != nil || ociDigest(layer) != d.layer || !bytes.Equal(diskInLayer(t, bytes.NewReader(layer)), qcow2) {
			t.Errorf("%s: the decoded layer has the digest %s (%v)", coding, ociDigest(layer), err)
		}
		if coding == "zstd" { // compressing the tar again would give other frames
			if _, file := f.fetch(t, "GET", repository+"blobs/"+d.qcow2, "Accept-Encoding", coding); !bytes.Contains(body, file) {
				t.Error("the layer does not reuse the zstd frames of the qcow2 file")
			}
		}
	}
}

func checkRegistryTags(t *testing.T, f *feedFixture) {
	const path = "/v2/public/debian/tags/list"
	for query, want := range map[string]struct{ tags, link string }{
		"":                {`["1.0.0","2.0.0","latest","stable"]`, ""},
		"?n=2":            {`["1.0.0","2.0.0"]`, "<" + path + `?n=2&last=2.0.0>; rel="next"`},
		"?n=2&last=2.0.0": {`["latest","stable"]`, ""},
		"?last=m":         {`["stable"]`, ""},
		"?last=stable":    {`[]`, ""},
		"?n=0":            {`[]`, ""},
	} {
		resp, body := f.fetch(t, "GET", f.address("a")+path+query)
		if string(body) != `{"name":"public/debian","tags":`+want.tags+"}\n" || resp.Header.Get("Link") != want.link {
			t.Errorf("%q: %s, Link %q; want %+v", query, body, resp.Header.Get("Link"), want)
		}
	}
}

func checkRegistryErrors(t *testing.T, f *feedFixture, d ociDigests) {
	for _, c := range []struct {
		method, path string
		status       int
		code         string
	}{
		{"GET", "public/ubuntu/manifests/latest", 404, "NAME_UNKNOWN"},
		{"GET", "public/tags/list", 404, "NAME_UNKNOWN"},
		{"GET", "public/debian/more/tags/list", 404, "NAME_UNKNOWN"},
		{"GET", "public/Debian/manifests/latest", 400, "NAME_INVALID"},
		{"GET", "public/debian/manifests/3.0.0", 404, "MANIFEST_UNKNOWN"},
		{"GET", "public/debian/manifests/testing", 404, "MANIFEST_UNKNOWN"},
		{"GET", "public/debian/manifests/No_Such.Tag", 404, "MANIFEST_UNKNOWN"},
		{"GET", "public/debian/manifests/" + d.layer, 404, "MANIFEST_UNKNOWN"},
		{"GET", "public/debian/manifests/sha256:abc", 400, "DIGEST_INVALID"},
		{"GET", "public/debian/blobs/" + d.index, 404, "BLOB_UNKNOWN"},
		{"GET", "public/debian/blobs/sha256:" + strings.Repeat("0", 64), 404, "BLOB_UNKNOWN"},
		{"GET", "public/debian/blobs/sha512:" + strings.Repeat("0", 128), 404, "BLOB_UNKNOWN"},
		{"GET", "public/debian/blobs/latest", 400, "DIGEST_INVALID"},
		{"GET", "public/debian/referrers/latest", 400, "DIGEST_INVALID"},
		{"GET", "public/debian/tags/list?n=-1", 400, "PAGINATION_NUMBER_INVALID"},
		{"GET", "_catalog", 404, "UNSUPPORTED"},
		{"POST", "token", 404, "UNSUPPORTED"},
		{"POST", "public/debian/blobs/uploads/", 405, "UNSUPPORTED"},
		{"PUT", "private/debian/manifests/3.0.0", 405, "UNSUPPORTED"},
		{"DELETE", "public/debian/manifests/" + d.index, 405, "UNSUPPORTED"},
	} {
		a := f.sendRequest(t, c.method, f.address("a")+"/v2/"+c.path, "", nil)
		if a.status != c.status || !strings.HasPrefix(a.body, `{"errors":[{"code":"`+c.code+`","message":"`) {
			t.Errorf("%+v: got %d %s", c, a.status, a.body)
		}
	}
}

func checkRegistryAuthentication(t *testing.T, f *feedFixture, d ociDigests) {
	registry := f.address("a") + "/v2/"
	resp := f.openURL(t, "GET", registry)
	if got := resp.Header.Get("WWW-Authenticate"); resp.StatusCode != 401 || got != `Bearer realm="`+registry+`token",service="loggia"` {
		t.Errorf("GET /v2/: %d, challenge %s", resp.StatusCode, got)
	}
	f.wantDownload(t, registry+"token", 401, "UNAUTHORIZED", "Authorization", basicAuth("wrong"))
	bearer := func(password string) string {
		url := registry + "token?scope=repository:private/debian:pull"
		return "Bearer " + fetchJSON[struct{ Token string }](t, f, url, "Authorization", basicAuth(password)).Token
	}
	for _, password := range []string{f.private.Secret, f.value("LOGGIA_TOKEN")} {
		for _, authorization := range []string{basicAuth(password), bearer(password)} {
			f.wantDownload(t, registry+"private/debian/blobs/"+d.emptyConfig, 200, "{}", "Authorization", authorization)
		}
	}

	_, stranger := f.join(t, "stranger")
	otherSecret := read[v1.Feed](t, f.user, "feed", "create", "other", "--gallery", "g").Secret
	for _, authorization := range []string{"", bearer(""), bearer("wrong"), basicAuth("wrong"), bearer(otherSecret),
		bearer(stranger.value("LOGGIA_TOKEN"))} {
		f.wantDownload(t, registry+"public/debian/blobs/"+d.emptyConfig, 200, "{}", "Authorization", authorization)
		for _, path := range []string{"/v2/%s/debian/tags/list", "/v2/%s/debian/blobs/" + d.layer, "/v2/%s/ubuntu/manifests/latest",
			"/feeds/simplestreams/%s/streams/v1/index.json"} {
			describe := func(feed string) string {
				resp, body := f.fetch(t, "GET", f.address("a")+fmt.Sprintf(path, feed), "Authorization", authorization)
				return strings.ReplaceAll(fmt.Sprintf("%d %s %.500s", resp.StatusCode, resp.Header.Get("WWW-Authenticate"), body), feed, "FEED")
			}
			if private, missing := describe("private"), describe("missing"); private != missing || private[0] != '4' {
				t.Errorf("%s with %.20q:\nprivate: %smissing: %s", path, authorization, private, missing)
			}
		}
	}

	issued := bearer(otherSecret)
	f.ok(t, "feed", "rotate", "other")
	f.wantDownload(t, registry+"other/debian/tags/list", 401, "UNAUTHORIZED", "Authorization", issued)
}

func checkSimplestreams(t *testing.T, f *feedFixture, qcow2 []byte) {
	type item struct {
		FType, Path, SHA256 string
		Size                int
		Fingerprint         string `json:"combined_disk-kvm-img_sha256"`
	}
	type product struct {
		Aliases  string
		Versions map[string]struct{ Items map[string]item }
	}
	type entry struct {
		Path     string
		Products []string
	}
	base := f.private.SimplestreamsURL + "/"
	index := fetchJSON[struct{ Index map[string]entry }](t, f, base+"streams/v1/index.json").Index["images"]
	products := fetchJSON[struct{ Products map[string]product }](t, f, base+index.Path).Products
	first := products["debian:1.0.0"]
	if !slices.Equal(index.Products, []string{"debian:1.0.0", "debian:2.0.0"}) || len(first.Versions) != 1 ||
		first.Aliases != "debian/stable,debian/1.0.0" || products["debian:2.0.0"].Aliases != "debian,debian/latest,debian/2.0.0" {
		t.Fatalf("index %+v, products %+v", index, products)
	}
	for _, version := range first.Versions {
		var types []string
		for _, item := range version.Items {
			_, body := f.fetch(t, "GET", base+item.Path)
			if types = append(types, item.FType); len(body) != item.Size || digest.Of(body).String() != item.SHA256 {
				t.Errorf("%+v: got %d bytes with the digest %s", item, len(body), digest.Of(body))
			}
			if item.FType != "disk-kvm.img" && digest.Of(append(body, qcow2...)).String() != item.Fingerprint {
				t.Errorf("%+v: wrong fingerprint", item)
			}
		}
		if slices.Sort(types); !slices.Equal(types, []string{"disk-kvm.img", "incus.tar.xz", "lxd.tar.xz"}) {
			t.Errorf("items %v", types)
		}
	}
	for _, path := range []string{"", "streams/v1/index.sjson", "images/ubuntu/1.0.0/disk.qcow2", "images/debian/3.0.0/metadata.tar.xz"} {
		f.wantDownload(t, base+path, 404, "")
	}
	f.wantDownload(t, base[:strings.Index(base, "loggia-feed.")]+f.value("LOGGIA_TOKEN")+"/"+index.Path, 401, "")
	if a := f.sendRequest(t, "PUT", base+index.Path, "", nil); a.status != http.StatusMethodNotAllowed {
		t.Errorf("PUT: %d %s", a.status, a.body)
	}
}
