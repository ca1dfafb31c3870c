package mirror

import (
	"bytes"
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"loggia/gallery"
	"loggia/internal/outgoing"
	"loggia/internal/pgp/pgptest"
)

// site is an imitation of a vendor's server: the content of its files by path. Directories have indexes.
type site map[string]string

// find checks a mirror of the site. The URLs of m are paths.
func (s site) find(t *testing.T, m gallery.Mirror) (Offer, error) {
	t.Helper()
	files := fstest.MapFS{}
	for name, content := range s {
		files[name] = &fstest.MapFile{Data: []byte(content)}
	}
	server := httptest.NewServer(http.FileServerFS(files))
	defer server.Close()
	web, err := outgoing.New(outgoing.Options{Policy: outgoing.Policy{Allow: []string{server.URL}, Networks: []string{"127.0.0.0/8"}}})
	if err != nil {
		t.Fatal(err)
	}
	defer web.Close()
	if m.URL = server.URL + "/" + m.URL + "?sig=SECRET"; m.Checksums != "" {
		m.Checksums = server.URL + "/" + m.Checksums + "?sig=SECRET"
	}
	offer, err := findOffer(t.Context(), web, &m, func(Offer) bool { return false })
	if err != nil && strings.Contains(err.Error(), "SECRET") {
		t.Errorf("the error has the query: %v", err)
	}
	offer.File.URL = strings.TrimSuffix(strings.TrimPrefix(offer.File.URL, server.URL+"/"), "?sig=SECRET")
	return offer, err
}

func sum256(content string) string    { return fmt.Sprintf("%x", sha256.Sum256([]byte(content))) }
func sum512(content string) string    { return fmt.Sprintf("%x", sha512.Sum512([]byte(content))) }
func gnu(content, name string) string { return sum256(content) + "  " + name + "\n" }
func bsd(content, name string) string { return "SHA256 (" + name + ") = " + sum256(content) + "\n" }

// In each layout the wanted file has the content "new". The table in docs/platforms/vendors.md has the same rows.
func TestVendorLayouts(t *testing.T) {
	key := pgptest.NewKey(t)
	others := gnu("other", "other.iso")
	list := func(name string) string { return others + gnu("new", name) }
	digests := "# MD5 HASH\n" + sum256("")[:32] + "  f.img.bz2\n# BLAKE2B HASH\n" + sum512("") + "  f.img.bz2\n# SHA512 HASH\n" +
		sum512("new") + "  f.img.bz2\n"
	for name, c := range map[string]struct {
		url, list string
		site      site
		signed    bool
	}{
		"Ubuntu": {"current/u.img", "current/SHA256SUMS", site{"current/u.img": "new", "current/SHA256SUMS": list("*u.img"),
			"current/SHA256SUMS.gpg": key.Sign(list("*u.img"))}, true},
		"Debian": {"latest/d.qcow2", "latest/SHA512SUMS", site{"latest/d.qcow2": "new",
			"latest/SHA512SUMS": sum512("new") + "  d.qcow2\n" + sum512("") + "  d.raw\n"}, false},
		"Debian daily": {"daily/*/d-daily-*.qcow2", "daily/*/SHA512SUMS", site{
			"daily/20260109-9/d-daily-20260109-9.qcow2": "old", "daily/20260109-9/SHA512SUMS": gnu("old", "d-daily-20260109-9.qcow2"),
			"daily/20260110-10/d-daily-20260110-10.qcow2": "new", "daily/20260110-10/SHA512SUMS": list("d-daily-20260110-10.qcow2"),
			"daily/latest/SHA512SUMS": list("d-daily.qcow2")}, false},
		"Rocky, CentOS Stream": {"r.latest.qcow2", "r.latest.qcow2.CHECKSUM", site{"r.latest.qcow2": "new",
			"r.latest.qcow2.CHECKSUM": "# r.latest.qcow2: 3 bytes\n" + bsd("new", "r.latest.qcow2")}, false},
		"AlmaLinux": {"a-latest.qcow2", "CHECKSUM", site{"a-latest.qcow2": "new", "CHECKSUM": list("a-latest.qcow2"),
			"CHECKSUM.asc": key.SignArmored(list("a-latest.qcow2"))}, true},
		"Arch": {"a.qcow2", "a.qcow2.SHA256", site{"a.qcow2": "new", "a.qcow2.SHA256": gnu("new", "a.qcow2"),
			"a.qcow2.SHA256.sig": key.Sign(gnu("new", "a.qcow2"))}, true},
		"Flatcar": {"f.img.bz2", "f.img.bz2.DIGESTS", site{"f.img.bz2": "new", "f.img.bz2.DIGESTS": digests,
			"f.img.bz2.DIGESTS.asc": key.Clearsign(digests)}, true},
		"Talos": {"metal.raw.zst", "sha256sum.txt", site{"metal.raw.zst": "new", "sha256sum.txt": list("_out/metal.raw.zst")}, false},
		"FreeBSD": {"f.qcow2.xz", "CHECKSUM.SHA256", site{"f.qcow2.xz": "new",
			"CHECKSUM.SHA256": bsd("", "f.raw.xz") + bsd("new", "f.qcow2.xz")}, false},
		"openSUSE": {"s.qcow2", "s.qcow2.sha256", site{"s.qcow2": "new", "s.qcow2.sha256": gnu("new", "s-Build7.3.qcow2"),
			"s.qcow2.sha256.asc": key.SignArmored(gnu("new", "s-Build7.3.qcow2"))}, true},
		"Amazon Linux": {"latest/al-*.qcow2", "latest/SHA256SUMS", site{"latest/al-2023.10.qcow2": "new", "latest/index.html": "no index",
			"latest/SHA256SUMS": gnu("old", "al-2023.9.qcow2") + gnu("new", "al-2023.10.qcow2")}, false},
		"Alpine": {"v*/cloud/alpine-*-r0.qcow2", "v*/cloud/alpine-*-r0.qcow2.sha512", site{
			"v3.9/cloud/alpine-3.9.0-r0.qcow2": "old", "v3.9/cloud/alpine-3.9.0-r0.qcow2.sha512": sum512("old"),
			"v3.10/cloud/alpine-3.10.1-r0.qcow2": "new", "v3.10/cloud/alpine-3.10.1-r0.qcow2.sha512": sum512("new"),
			"v3.10/cloud/alpine-3.10.1-r0.qcow2.asc": key.SignArmored("new"),
			"v3.10/cloud/alpine-3.10.2-r0.qcow2":     "still without a checksum"}, true},
		"Fedora": {"releases/*/Cloud/Base-*.qcow2", "releases/*/Cloud/Cloud-*-CHECKSUM", site{
			"releases/9/Cloud/Base-9-1.1.qcow2": "old", "releases/9/Cloud/Cloud-9-1.1-CHECKSUM": key.Clearsign(bsd("old", "Base-9-1.1.qcow2")),
			"releases/42/Cloud/Base-42-1.6.qcow2":     "new",
			"releases/42/Cloud/Cloud-42-1.6-CHECKSUM": key.Clearsign(others + bsd("new", "Base-42-1.6.qcow2")),
			"releases/43/README":                      "not released", "releases/test/43_Beta/README": "beta"}, true},
		"one list above dated directories": {"*/d.img", "SUMS", site{"9/d.img": "old", "10/d.img": "new",
			"SUMS": gnu("old", "./9/d.img") + gnu("new", "./10/d.img")}, false},
		"no list": {"*/d-*.img", "", site{"1/d-9.img": "old", "1/d-10.img": "new", "2/README": ""}, false},
	} {
		t.Run(name, func(t *testing.T) {
			m := gallery.Mirror{URL: c.url, Checksums: c.list}
			if c.signed {
				m.Keyring = key.Public()
			}
			offer, err := c.site.find(t, m)
			if err != nil || c.site[offer.File.URL] != "new" || offer.File.Size != 3 {
				t.Fatalf("%+v, %v", offer, err)
			}
			if c.list != "" && offer.Checksum != "sha256:"+sum256("new") && offer.Checksum != "sha512:"+sum512("new") {
				t.Errorf("checksum %s", offer.Checksum)
			}
			if want := map[string]string{"Fedora": "/releases/43/", "no list": "/2/"}[name]; !strings.HasSuffix(offer.PassedOver, want) ||
				want == "" && offer.PassedOver != "" {
				t.Errorf("passed over %q, want %q", offer.PassedOver, want)
			}
			if signed := offer.Signer != "" || offer.File.Signature != ""; signed != c.signed {
				t.Errorf("signatures: %+v", offer)
			}
		})
	}
}

func TestSearchFailures(t *testing.T) {
	key, other := pgptest.NewKey(t), pgptest.NewKey(t)
	good, forged := gnu("new", "d.img"), gnu("forged", "d.img")
	many := site{}
	for n := range maxRequests {
		many[fmt.Sprintf("%d/README", n)] = ""
	}
	for want, c := range map[string]struct {
		mirror gallery.Mirror
		site   site
	}{
		"use * where the name changes": {gallery.Mirror{URL: "d.img", Checksums: "SUMS"}, site{"SUMS": gnu("", "a") + gnu("", "b")}},
		`"d-*" in the checksum list`:   {gallery.Mirror{URL: "d-*", Checksums: "SUMS"}, site{"SUMS": gnu("", "a") + gnu("", "b")}},
		`"d-*" in the directory index`: {gallery.Mirror{URL: "d-*"}, site{"a": ""}},
		"/d.img: ":                     {gallery.Mirror{URL: "d.img", Checksums: "SUMS"}, site{"SUMS": good}},
		"at most 64 requests":          {gallery.Mirror{URL: "*/d.img", Checksums: "*/SUMS"}, many},
		"no PGP signature was found": {gallery.Mirror{URL: "d.img", Checksums: "SUMS", Keyring: key.Public()},
			site{"d.img": "new", "SUMS": good, "SUMS.asc": "<html>Not found</html>"}},
		"is not in the keyring": {gallery.Mirror{URL: "*/d.img", Checksums: "*/SUMS", Keyring: key.Public()},
			site{"1/d.img": "new", "1/SUMS": key.Clearsign(good), "2/d.img": "forged", "2/SUMS": other.Clearsign(forged)}},
		"does not verify": {gallery.Mirror{URL: "d.img", Checksums: "SUMS", Keyring: key.Public()},
			site{"d.img": "forged", "SUMS": forged, "SUMS.sig": key.Sign(good)}},
	} {
		if offer, err := c.site.find(t, c.mirror); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %+v, %v; want %s", offer, err, want)
		}
	}
}

func TestOnlySignedTextCounts(t *testing.T) {
	key := pgptest.NewKey(t)
	forged, signed := gnu("forged", "d.img"), key.Clearsign(gnu("new", "d.img"))
	decoy := string(bytes.Replace([]byte(key.Clearsign(forged)), []byte("\n-----BEGIN PGP SIGNATURE"), []byte("\n"), 1))
	for _, files := range []site{{"SUMS": forged + signed + "\n" + forged}, {"SUMS": forged, "SUMS.asc": signed}, {"SUMS": "x " + decoy + "\n" + signed}} {
		files["d.img"] = "new"
		offer, err := files.find(t, gallery.Mirror{URL: "d.img", Checksums: "SUMS", Keyring: key.Public()})
		if err != nil || offer.Checksum != "sha256:"+sum256("new") {
			t.Errorf("%+v, %v", offer, err)
		}
	}
}

func TestPatternDoesNotGoBack(t *testing.T) {
	m := &gallery.Mirror{URL: "https://a.example/*/d.img"}
	m.Status.Last = &gallery.MirrorImport{File: gallery.MirrorFile{URL: "https://a.example/10/d.img?sig=x"}}
	if checkNotOlder(m, "https://a.example/9/d.img") == nil || checkNotOlder(m, "https://a.example/10/d.img") != nil {
		t.Error("only a lower match must be refused")
	}
	if m.URL = "https://a.example/9*/d.img"; checkNotOlder(m, "https://a.example/9/d.img") != nil {
		t.Error("the last import does not match the new pattern, so it must not count")
	}
}

func TestOlderSignatureIsRefused(t *testing.T) {
	then, list := time.Date(2021, 1, 1, 0, 0, 0, 0, time.UTC), gnu("old", "d.img")
	key := pgptest.NewKey(t).At(then)
	for _, files := range []site{{"SUMS": key.Clearsign(list)}, {"SUMS": list, "SUMS.sig": key.Sign(list)},
		{"SUMS": list, "d.img.asc": key.SignArmored("old")}} {
		files["d.img"] = "old"
		m := gallery.Mirror{URL: "d.img", Checksums: "SUMS", Keyring: key.Public()}
		offer, err := files.find(t, m)
		if m.Status.Signed = then; err != nil || checkNotReplayed(&m, offer) != nil {
			t.Errorf("a signature of the same time: %+v, %v", offer, err)
		}
		if m.Status.Signed = then.Add(time.Second); checkNotReplayed(&m, offer) == nil {
			t.Errorf("accepted %+v", offer)
		}
	}
}

func TestOrderIgnoresLiteralSuffix(t *testing.T) {
	for _, c := range [][3]string{
		{"os-*.qcow2", "os-24.04.qcow2", "os-24.04.1.qcow2"}, {"os-*_amd64.img", "os-3.9_amd64.img", "os-3.9.1_amd64.img"},
		{"os-*_r*.img", "os-3.9_r7.img", "os-3.9.1_r0.img"}, {"os-1*.img", "os-19.img", "os-100.img"},
		{"*_x/d.img", "3.9_x/d.img", "3.9.1_x/d.img"}, {"os-*-x64.img", "os-3.10.0_rc1-x64.img", "os-3.10.0-x64.img"},
		{"*/d.img", "43_Beta/d.img", "43/d.img"},
	} {
		pattern, older, newer := c[0], c[1], c[2]
		files := site{older: "old", newer: "new", "SUMS": gnu("old", older) + gnu("new", newer)}
		for _, list := range []string{"", "SUMS"} {
			if offer, err := files.find(t, gallery.Mirror{URL: pattern, Checksums: list}); err != nil || offer.File.URL != newer {
				t.Errorf("%s with the list %q: %+v, %v", pattern, list, offer, err)
			}
		}
		check := func(last, next string) error {
			const origin = "https://a.example/"
			m := &gallery.Mirror{URL: origin + pattern}
			m.Status.Last = &gallery.MirrorImport{File: gallery.MirrorFile{URL: origin + last}}
			return checkNotOlder(m, origin+next)
		}
		if check(older, newer) != nil || check(newer, older) == nil {
			t.Errorf("%s must follow %s, and not the reverse", newer, older)
		}
	}
}
