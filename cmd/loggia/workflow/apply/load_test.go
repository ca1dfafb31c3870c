package apply

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"loggia/internal/clierr"
	"loggia/internal/strictyaml"
)

func TestInvalidFiles(t *testing.T) {
	for file, want := range map[string]string{
		"# only a comment":                                 "declares nothing",
		"galleries:\n  prod:\n    softdelete: true":        `stdin:3: galleries.prod: unknown key "softdelete"; did you mean "softDelete"?`,
		"galleries:\n  prod:\n\n    maxStale: 1s":          "stdin:4: galleries.prod.maxStale: must be 0 (no limit) or at least 10s",
		"galleries:\n  prod:\n  Prod:":                     "gallery prod is also declared at stdin:3",
		"galleries: {a-b: }":                               "galleries.a-b: name: ",
		debian("maxVersions: 3"):                           `did you mean "maxVersions" under "retention"?`,
		debian("osType: BSD"):                              `osType: "BSD": must be one of Linux, Windows`,
		debian("sku: a b"):                                 "debian.sku: must be 1 to",
		debian("endOfLife: 1/2/2030"):                      "must be a date such as",
		debian("defaultRegions: [a=0]"):                    "REGION[=COUNT[=CLASS]]",
		debian("defaultRegions: [a, A]"):                   "named twice",
		debian("retention: {maxAge: 1m}"):                  "retention.maxAge: 1m0s: must be",
		debian("channels: {stable: {version: 1.10}}"):      `version: "1.10": must be a number such as 1.2.0`,
		debian("channels: {latest: }"):                     `not be "latest"`,
		debian("mirror: {url: 'https://u:hush@e.org/a'}"):  "without credentials",
		prod("feeds: {f: {images: []}}"):                   "is empty",
		prod("feeds: {f: {images: }}"):                     "is empty",
		prod("feeds: {f: {<<: {images: ~}}}"):              "is empty",
		"roles: {r: {actions: ['*'], assignableScopes: }}": "is empty",
		prod("sharing: {community: {eula: x}}"):            "community.publicNamePrefix",
		prod("applications: {'': }"):                       "name: ",
		"roles: {Reader: {actions: ['*']}}":                "built-in role",
		"principals: {ci: {issuer: corp, subject: s}}":     "federatedCredentials",
		"encryptionSets: {k: , default/k: }":               "also declared",
	} {
		_, err := Load([]string{"-"}, strings.NewReader(file))
		if contains(t, fmt.Sprint(err), want, "!hush"); !errors.Is(err, clierr.ErrUsage) {
			t.Errorf("%s: %v is no usage error", file, err)
		}
	}
}

func TestDirectory(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	write("images/debian.yml", debian(""))
	write("prod.yaml", prod("description: x")+"subscription: a")
	write(".github/ci.yaml", "on: push")
	write("README.md", "text")
	d, err := Load([]string{dir}, nil)
	if err != nil {
		t.Fatal(err)
	}
	in := scope{gallery: "prod", definition: "debian"}
	if g := d.find(address{kind: kindGallery, scope: scope{gallery: "prod"}}); g.(*GallerySettings).Description != "x" || d.find(definitionIn(in)) == nil {
		t.Errorf("got %+v", d.resources)
	}
	write("second.yaml", prod("description: y")+"subscription: b")
	_, err = Load([]string{dir}, nil)
	contains(t, fmt.Sprint(err), "second.yaml:1: galleries.prod: gallery prod is also declared at", "prod.yaml:1", "each subscription separately")
}

// FuzzLoad checks that normalizing a valid file gives a valid file, which normalizing leaves as it is.
func FuzzLoad(f *testing.F) {
	f.Add(debian("defaultRegions: [B=1, c, a=2=premium_lrs], offer: x, endOfLife: 2030-01-01, channels: {a: {version: 01.0.0}}"))
	f.Add(prod("applications: {a: {customActions: [{name: n, script: s, parameters: [{name: p, type: string}]}]}}, locks: {l: }"))
	f.Add("principals: {a: {federatedCredentials: {f: {issuer: 'https://e.org', subject: s, jwks: '{ }'}}}}\nencryptionSets: {default/k: }")
	f.Add("roles: {r: {actions: ['*/read', '*/READ']}}\nassignments: {a: [r]}")
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := Load([]string{"-"}, strings.NewReader(text)); err != nil {
			return
		}
		normalized := func(text string) string {
			var file File
			root, err := strictyaml.Decode("f", []byte(text), &file)
			for _, r := range flatten(&file, root) {
				err = errors.Join(err, normalize(r.address, r.settings))
			}
			encoded, encodeErr := strictyaml.Encode(file)
			if err = errors.Join(err, encodeErr); err != nil {
				t.Fatalf("%q: %v", text, err)
			}
			return string(encoded)
		}
		if once := normalized(text); normalized(once) != once {
			t.Errorf("%q becomes %q and then %q", text, once, normalized(once))
		}
	})
}
